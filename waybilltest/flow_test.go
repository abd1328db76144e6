package waybilltest_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/waybilltest"
)

type delivered = waybilltest.Delivered

// onKeys adds a receiver whose key is the email. It records runs such as a1, and outcome gets the same text.
func (b *testBundle) onKeys(flow waybill.Flow, outcome func(run string, attempt int) error) {
	flow.Key = waybill.KeyOf(func(e orderPlaced) string { return e.Email })
	waybill.On(b.reg, "crm", func(ctx context.Context, e orderPlaced) error {
		d := waybill.DeliveryFrom(ctx)
		run := fmt.Sprint(d.Target, e.ID)
		if b.ran = append(b.ran, run); outcome == nil {
			return nil
		}
		return outcome(run, d.Attempt)
	}, waybill.Options{Flow: &flow})
}

// fireEach fires an event with the next id for each letter.
func fireEach(fire firer, keys string) {
	for i, key := range keys {
		fire(orderPlaced{ID: i + 1, Email: string(key)})
	}
}

// wantRuns compares the runs since the last call. It keeps only the order within each key.
func (b *testBundle) wantRuns(want string) {
	b.Helper()
	slices.SortStableFunc(b.ran, func(x, y string) int { return strings.Compare(x[:1], y[:1]) })
	if got := strings.Join(b.ran, " "); got != want {
		b.Fatalf("ran %q, want %q", got, want)
	}
	b.ran = nil
}

func TestDeliverKeepsTheOrder(t *testing.T) {
	t.Parallel()
	onBothStores(t, func(b *testBundle) {
		b.onKeys(waybill.Flow{Ordered: true, Limit: waybill.Limit{Concurrency: 1}}, func(run string, attempt int) error {
			switch {
			case run == "a1" && attempt == 1:
				return fail(attempt)
			case run == "c3":
				return waybill.Permanent(errBusy)
			}
			return nil
		})
	}, func(b *testBundle, st store.Store, fire firer) {
		fireEach(fire, "abcabcabc")
		b.deliver(st, delivered{Succeeded: 3, Retried: 1, Failed: 1})
		b.wantRuns("a1 b2 b5 b8 c3")
		waybilltest.Advance(b, st, time.Millisecond)
		b.deliver(st, delivered{Succeeded: 3})
		b.wantRuns("a1 a4 a7")
		waybilltest.Advance(b, st, 24*time.Hour)
		b.deliver(st, delivered{})

		if _, _, err := st.Cancel(b.Context(), store.Filter{Status: waybill.Failed}); err != nil {
			b.Fatal(err)
		}
		b.deliver(st, delivered{Succeeded: 2})
		b.wantRuns("c6 c9")
	})
}

func TestDeliverSkipsFailedOnes(t *testing.T) {
	t.Parallel()
	onBothStores(t, func(b *testBundle) {
		b.onKeys(waybill.Flow{Ordered: true, SkipFailed: true}, func(string, int) error { return waybill.Permanent(errBusy) })
	}, func(b *testBundle, st store.Store, fire firer) {
		fireEach(fire, "aaa")
		b.deliver(st, delivered{Failed: 3})
		b.wantRuns("a1 a2 a3")
	})
}

// Each run takes longer than the rate needs for the next one, and still only Advance counts.
func TestRateFollowsAdvance(t *testing.T) {
	t.Parallel()
	limit := waybill.Limit{Rate: 1, Per: 100 * time.Microsecond, Burst: 3}
	for name, flow := range map[string]waybill.Flow{"receiver": {Limit: limit}, "key": {PerKey: limit}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			onBothStores(t, func(b *testBundle) { b.onKeys(flow, nil) }, func(b *testBundle, st store.Store, fire firer) {
				fireEach(fire, "aaa")
				b.deliver(st, delivered{Succeeded: 3})
				fireEach(fire, "aaaaaaaa")
				b.deliver(st, delivered{})
				waybilltest.Advance(b, st, 2*limit.Per)
				b.deliver(st, delivered{Succeeded: 2})
				waybilltest.Advance(b, st, time.Hour)
				b.deliver(st, delivered{Succeeded: 3})
				b.wantRuns("a1 a2 a3 a1 a2 a3 a4 a5")
			})
		})
	}
}

// A claim can be empty because it has read only keys that wait.
func TestDeliverLooksBehindWaitingKeys(t *testing.T) {
	t.Parallel()
	onBothStores(t, func(b *testBundle) {
		b.onKeys(waybill.Flow{Ordered: true}, func(run string, _ int) error {
			if run[0] != 'z' {
				return waybill.Permanent(errBusy)
			}
			return nil
		})
	}, func(b *testBundle, st store.Store, fire firer) {
		fireEach(fire, "abcdefghabcdefgh")
		b.deliver(st, delivered{Failed: 8})
		waybilltest.Advance(b, st, 24*time.Hour)
		fireEach(fire, "abcdefghz")
		b.deliver(st, delivered{Succeeded: 1})
	})
}

func TestTargetThatIsDueNowBesideARate(t *testing.T) {
	t.Parallel()
	onBothStores(t, func(b *testBundle) {
		waybill.OnEach(b.reg, "hooks", func(context.Context, orderPlaced) ([]waybill.Target, error) {
			return []waybill.Target{{Name: "now", DueAt: time.Now()}, {Name: "later", DueAt: time.Now().Add(time.Hour)}}, nil
		}, func(context.Context, orderPlaced, string) error { return nil }, waybill.Options{Flow: &waybill.Flow{PerKey: waybill.Limit{Rate: 1}}})
	}, func(b *testBundle, st store.Store, fire firer) {
		fire(orderPlaced{})
		b.deliver(st, delivered{Succeeded: 1})
		waybilltest.Advance(b, st, time.Hour)
		b.deliver(st, delivered{Succeeded: 1})
	})
}

func TestRunFindsTheKey(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.onKeys(waybill.Flow{Ordered: true}, nil)
	if err := waybilltest.Run(t, b.reg, "crm", orderPlaced{ID: 1, Email: "a"}); err != nil {
		t.Fatal(err)
	}
	b.wantRuns("a1")
}

func TestHighRateFollowsAdvance(t *testing.T) {
	t.Parallel()
	onBothStores(t, func(b *testBundle) {
		b.onKeys(waybill.Flow{Limit: waybill.Limit{Rate: 200, Burst: 8}}, nil)
	}, func(b *testBundle, st store.Store, fire firer) {
		fireEach(fire, "abcabcabcabcabcabc")
		b.deliver(st, delivered{Succeeded: 8})
		waybilltest.Advance(b, st, 25*time.Millisecond)
		b.deliver(st, delivered{Succeeded: 5})
	})
}

func TestOrderedReceiverFiresItsOwnKey(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t)
		b.on("plain", succeed)
		waybill.OnTx(b.reg, "crm", func(ctx context.Context, tx pgx.Tx, e orderPlaced) (err error) {
			if b.ran = append(b.ran, fmt.Sprint(e.Email, e.ID)); e.ID == 1 {
				_, err = postgres.StoreFrom(ctx).Fire(ctx, tx, orderPlaced{ID: 3, Email: "a"})
			}
			return err
		}, waybill.Options{Flow: &waybill.Flow{Key: waybill.KeyOf(func(e orderPlaced) string { return e.Email }), Ordered: true}})
		st, _ := waybilltest.Postgres(t, newPool(t), b.reg)
		if _, err := st.FireAll(t.Context(), orderPlaced{ID: 1, Email: "a"}, orderPlaced{ID: 2, Email: "a"}); err != nil {
			t.Fatal(err)
		}
		b.deliver(st, delivered{Succeeded: 6})
		b.wantRuns("a1 a2 a3 plain plain plain")
	})
}
