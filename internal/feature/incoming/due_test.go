package incoming_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/incoming"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

var friday = time.Date(2090, 1, 6, 9, 0, 0, 123456000, time.UTC)

func (b *testBundle) insertDue(name, dueAt string) {
	b.Helper()
	b.db.Exec(fmt.Sprintf(`INSERT INTO #incoming (name, payload, due_at) VALUES ('job', '{"Name": "%s"}', '%s')`, name, dueAt))
}

// receiver declares a receiver of jobs.
func receiver(key string, options waybill.Options) func(*testBundle) {
	return func(b *testBundle) {
		waybill.On(b.registry, key, func(ctx context.Context, _ job) error { return b.record(ctx) }, options)
	}
}

// wantPending compares the receivers of the pending deliveries that are due at a time.
func (b *testBundle) wantPending(at time.Time, want ...string) {
	b.Helper()
	var got []string
	deliveries, err := b.store.Deliveries(b.Context(), store.Filter{Status: waybill.Pending})
	b.check(err)
	for _, d := range deliveries {
		if d.DueAt.Equal(at) {
			got = append(got, d.Receiver)
		}
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		b.Errorf("due at %s: %q, want %q", at, got, want)
	}
}

func TestDueAtIsTheTimeOfEachDelivery(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.insertDue("a1", friday.Format(time.RFC3339Nano))
		if rows, _, err := ops.ListIncoming(b.Context(), b.store, ops.IncomingFilter{}, false); err != nil ||
			!rows[0].DueAt.Equal(friday) || !rows[0].RetryAt.IsZero() {
			b.Errorf("listed %+v, %v", rows, err)
		}
		b.wantLeft(1, 0)
		b.once()
		b.wantLeft(0, 0)
		b.wantPending(friday, "crm", "delayed", "targets")
		b.wantPending(friday.Add(time.Hour), "targets")

		filter := store.Filter{Receiver: "delayed"}
		_, _, err := ops.Cancel(b.Context(), b.store, filter, ops.Action{By: "ann"})
		b.check(err)
		b.wantPending(friday, "crm", "targets")
		b.db.Exec(`DELETE FROM #history`)
		_, err = b.store.Replay(b.Context(), "delayed", store.EventFilter{})
		b.check(err)
		b.wantPending(friday, "crm", "delayed", "targets")
	}, receiver("delayed", waybill.Options{Delay: time.Hour}), func(b *testBundle) {
		b.registry.Add(waybill.Receiver{
			Key: "targets", Event: "job", Run: func(context.Context, *waybill.Delivery) error { return nil },
			Targets: func(context.Context, *waybill.Event) ([]waybill.Target, error) {
				return []waybill.Target{{Name: "before", DueAt: time.Now()}, {Name: "after", DueAt: friday.Add(time.Hour)}}, nil
			},
		})
	})
}

// A subscriber gets the same runs as a receiver that the relay plans while it fires the row.
func TestDueAtWithOrderAndLatest(t *testing.T) {
	var receivers []func(*testBundle)
	for name, subscribe := range map[string]bool{"": false, ".subscriber": true} {
		key := waybill.KeyOf(job.key)
		receivers = append(receivers,
			receiver("ordered"+name, waybill.Options{Subscribe: subscribe, Flow: &waybill.Flow{Key: key, Ordered: true}}),
			receiver("latest"+name, waybill.Options{
				Subscribe: subscribe, Delay: time.Minute, Flow: &waybill.Flow{Key: key, Ordered: true, Latest: true},
			}))
	}
	onEachStore(t, func(b *testBundle) {
		stop := b.serve(b.store, bridge.Options{Poll: 20 * time.Millisecond})
		poll.Until(b, "the subscriptions", func() bool { return b.db.Count("subscription WHERE NOT ended") == 2 })
		stop()
		b.insertDue("a1", friday.Format(time.RFC3339Nano))
		b.insert("a2", "b1")
		b.insertDue("b2", friday.Format(time.RFC3339Nano))
		b.insertDue("c1", "2020-01-01")
		b.once()
		// An older release does this at its start, and then plans those placeholders without their due time.
		if b.hasOlderRelays() {
			newPlaceholder := stores.Pick(b.db, map[string]string{"postgres": stored.PostgresOwnKey, "sqlite": stored.MicrosOwnKey})
			b.db.Exec(`UPDATE #delivery SET available_at = ` + newPlaceholder + ` WHERE receiver LIKE 'waybill.plan.%'`)
		}
		if waiting := b.db.Count("delivery WHERE available_at = due_at"); waiting != 4 {
			b.Errorf("%d placeholders wait for their due time, want those of a1 and b2 for both subscribers", waiting)
		}
		b.serve(b.store, bridge.Options{Poll: 20 * time.Millisecond})
		expect := func(ordered, latest string) {
			b.Helper()
			want := map[string]string{
				"crm": ordered, "ordered": ordered, "ordered.subscriber": ordered, "latest": latest, "latest.subscriber": latest,
			}
			var got map[string]string
			defer func() {
				if diff := cmp.Diff(want, got); diff != "" {
					b.Errorf("runs (-want +got):\n%s", diff)
				}
			}()
			poll.Until(b, "the runs", func() bool {
				got = b.jobsByReceiver()
				return !slices.ContainsFunc([]string{"crm", "ordered", "ordered.subscriber", "latest", "latest.subscriber"},
					func(name string) bool { return len(got[name]) < len(want[name]) })
			})
			poll.Until(b, "the acks", func() bool { // otherwise the next jump of the clock would end a lease
				running, err := b.store.Deliveries(b.Context(), store.Filter{Status: waybill.Running})
				b.check(err)
				return len(running) == 0
			})
		}
		expect("b1 c1", "c1")
		b.db.SetClockOffset(2 * time.Minute)
		expect("b1 c1", "a2 c1")
		b.wantPending(friday, "crm", "crm", "latest", "latest.subscriber",
			"ordered", "ordered", "ordered.subscriber", "ordered.subscriber")
		b.db.SetClockOffset(time.Until(friday) + time.Second)
		expect("a1 a2 b1 b2 c1", "a2 b2 c1")
	}, receivers...)
}

// jobsByReceiver sorts the jobs that have run by their key, and keeps the order within a key.
func (b *testBundle) jobsByReceiver() map[string]string {
	b.mu.Lock()
	defer b.mu.Unlock()
	runs := slices.Clone(b.ran)
	slices.SortStableFunc(runs, func(x, y *waybill.Delivery) int { return strings.Compare(x.Target, y.Target) })
	jobs := map[string]string{}
	for _, d := range runs {
		j, err := waybill.Decode[job](b.registry, d.Event)
		b.check(err)
		jobs[d.Receiver] = strings.TrimSpace(jobs[d.Receiver] + " " + j.Name)
	}
	return jobs
}

// hasOlderRelays reports whether triggers keep due times from releases without due_at. No such release runs on MySQL.
func (b *testBundle) hasOlderRelays() bool { return b.db.Name != "mysql" }

// wantHidden checks that an older relay finds no row before a time. It reads those without a later retry_at.
func (b *testBundle) wantHidden(until time.Time) {
	b.Helper()
	if n := b.db.Count("incoming WHERE retry_at IS NULL OR retry_at < " + b.db.Time(until)); n > 0 && b.hasOlderRelays() {
		b.Errorf("an older relay would fire %d rows before %s", n, until)
	}
}

func TestFailedRowKeepsItsDueTime(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.insertDue("a1", friday.Format(time.RFC3339Nano))
		b.db.Exec(`UPDATE #incoming SET version = -1`)
		b.once()
		b.wantLeft(0, 1)
		b.wantHidden(friday)
		b.db.Exec(`UPDATE #incoming SET version = 1, retry_at = inserted_at`) // as the retry of an older release
		b.wantHidden(friday)

		_, err := incoming.TableOf(b.store).Retry(b.Context(), incoming.Filter{})
		b.check(err)
		b.wantHidden(friday)
		b.once()
		b.wantLeft(0, 0)
		b.wantPending(friday, "crm")
	})
}

func TestWrongDueAtCanBeCorrected(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.insertDue("a1", "infinity")
		b.insertDue("b1", "12090-01-06")
		b.insertDue("c1", "9999-12-31T23:00:00-05:00")
		b.insert("d1")
		b.once()
		b.wantLeft(0, 3)
		b.wantHidden(friday)
		listed, _, err := ops.ListIncoming(b.Context(), b.store, ops.IncomingFilter{Failed: true}, false)
		b.check(err)
		for _, row := range listed {
			if !strings.HasPrefix(row.Error, "due_at") || (row.RetryAt.Year() == 9999) != b.hasOlderRelays() {
				b.Errorf("listed %+v", row)
			}
		}
		b.db.Exec(`UPDATE #incoming SET due_at = '2090-01-06T09:00:00.123456Z' WHERE id < 3`)
		b.db.Exec(`UPDATE #incoming SET due_at = NULL WHERE id = 3`)
		if !b.hasOlderRelays() { // no trigger ends the wait for the next try
			b.db.Advance(time.Minute)
		}
		b.once()
		b.wantLeft(0, 0)
		b.wantPending(friday, "crm", "crm")
	})
}

func TestGoTimesInIncomingRows(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, stores.SQLite(t, shop))
		for _, zone := range []*time.Location{time.UTC, time.FixedZone("", 19800), time.FixedZone("my zone", -3600)} {
			b.db.Exec(`INSERT INTO #incoming (name, payload, due_at, occurred_at) VALUES ('job', '{"Name": "a1"}', $1, $1)`, friday.In(zone))
		}
		b.wantHidden(friday)
		b.once()
		b.wantLeft(0, 0)
		b.wantPending(friday, "crm", "crm", "crm")
	})
}

func TestTimesThatProgramsWriteToSQLite(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, stores.SQLite(t, shop))
		at := friday.Truncate(time.Second)
		texts := []string{
			"2090-01-06 09:00:00",            // Django and PHP
			"2090-01-06 09:00:00.000000",     // SQLAlchemy
			"2090-01-06 09:00:00.000 +00:00", // Sequelize
			"2090-01-06T09:00:00.000Z",       // JavaScript
			"2090-01-06T04:00:00-05:00", "2090-01-06T04:00:00-0500", "2090-01-06 04:00:00-05",
			fmt.Sprint(at.Unix()), fmt.Sprint(at.Unix(), ".0"),
		}
		for _, text := range texts {
			b.insertDue("a1", text)
		}
		b.wantHidden(at)
		// Go's drivers write these. SQLite cannot read them, so an older relay would never fire their rows.
		texts = append(texts, "2090-01-06 10:00:00 +0100 CET m=+0.001200001")
		b.insertDue("a1", texts[len(texts)-1])
		for _, zone := range []*time.Location{time.UTC, time.FixedZone("", 19800), time.FixedZone("my zone", -3600)} {
			b.db.Exec(`INSERT INTO #incoming (name, payload, due_at, occurred_at) VALUES ('job', '{"Name": "a1"}', $1, $1)`, at.In(zone))
			texts = append(texts, zone.String())
		}
		b.insertDue("b1", "")
		b.once()
		b.wantLeft(0, 0)
		b.wantPending(at, slices.Repeat([]string{"crm"}, len(texts))...)
	})
}
