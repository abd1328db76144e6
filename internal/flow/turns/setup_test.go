package turns_test

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/flow/flowrows"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

// job is an event such as "a1", of the key "a".
type job struct{ Name string }

var byLetters = waybill.KeyOf(func(j job) string { return strings.TrimRight(j.Name, "0123456789") })

const receiver = "crm"

// declare returns a registry with one receiver.
func declare(options waybill.Options) *waybill.Registry {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[job](reg, "job")
	waybill.On(reg, receiver, func(context.Context, job) error { return nil }, options)
	return reg
}

func with(f waybill.Flow) *waybill.Registry { return declare(waybill.Options{Flow: &f}) }

func ordered() *waybill.Registry { return with(waybill.Flow{Key: byLetters, Ordered: true}) }

// withTargets has a receiver of OnEach without a flow.
func withTargets() *waybill.Registry {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[job](reg, "job")
	waybill.OnEach(reg, receiver, func(_ context.Context, j job) ([]waybill.Target, error) {
		return []waybill.Target{{Name: strings.TrimRight(j.Name, "0123456789")}}, nil
	}, func(context.Context, job, string) error { return nil })
	return reg
}

// testBundle is one process. The copies from process share the database and the clock.
type testBundle struct {
	*testing.T
	db    *stores.Database
	store store.Store
	slots int

	receiver string // if it isn't the usual one

	names  map[int64]string // by delivery
	queued map[string]waybill.Message
	runs   map[string]*waybill.Delivery
}

var shop = stores.Options{Namespace: "shop", Shared: true, Conns: 10}

func onEachStore(t *testing.T, reg *waybill.Registry, test func(*testBundle)) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) { test(setup(t, db, reg)) }, shop)
}

func onPostgres(t *testing.T, reg *waybill.Registry) *testBundle {
	return setup(t, stores.Postgres(t, shop), reg)
}

func onPostgresInMode(t *testing.T, reg *waybill.Registry, mode pgx.QueryExecMode) *testBundle {
	db := stores.Postgres(t, shop)
	config := db.Pool.Config()
	config.ConnConfig.DefaultQueryExecMode = mode
	db.Connect(config)
	return setup(t, db, reg)
}

func setup(t *testing.T, db *stores.Database, reg *waybill.Registry) *testBundle {
	return &testBundle{
		T: t, db: db, store: db.Open(reg),
		names: map[int64]string{}, queued: map[string]waybill.Message{}, runs: map[string]*waybill.Delivery{},
	}
}

func must[T any](value T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
}

// process opens another store on the same database.
func (b *testBundle) process(reg *waybill.Registry) *testBundle {
	other := *b
	other.store = b.db.Open(reg)
	return &other
}

func (b *testBundle) fire(names string) {
	b.Helper()
	var events []any
	for name := range strings.FieldsSeq(names) {
		events = append(events, job{name})
	}
	must(b.store.FireAll(b.Context(), events...))(b.T)
}

// series returns names such as "a1 a2 a3".
func series(key string, first, last int) string {
	var names []string
	for n := first; n <= last; n++ {
		names = append(names, fmt.Sprint(key, n))
	}
	return strings.Join(names, " ")
}

// claim claims as a relay does, until the store has nothing more to do at once.
func (b *testBundle) claim(limit int) (names []string) {
	b.Helper()
	for tries, more := 0, true; more && len(names) < limit; tries++ {
		if more = false; tries == 100 {
			b.Fatal("claims never end")
		}
		rows := must(b.store.Claim(b.Context(), store.ClaimRequest{
			Relay: "relay", Receivers: []string{cmp.Or(b.receiver, receiver)}, Limit: limit - len(names), Lease: time.Hour, Slots: b.slots,
			Again: func(after time.Duration) { more = more || after == 0 },
		}))(b.T)
		for _, row := range rows {
			name := b.nameOf(row.DeliveryID)
			names, b.queued[name] = append(names, name), row.Message
		}
	}
	return names
}

func (b *testBundle) nameOf(id int64) string {
	if b.names[id] == "" {
		d := must(b.store.Deliveries(b.Context(), store.Filter{IDs: []int64{id}}))(b.T)[0]
		event := must(b.store.Events(b.Context(), store.EventFilter{IDs: []int64{d.EventID}}))(b.T)[0]
		b.names[id] = must(waybill.Decode[job](b.store.Info().Registry, event))(b.T).Name
	}
	return b.names[id]
}

// claims fails unless a claim returns exactly these deliveries, in any order.
func (b *testBundle) claims(want string) {
	b.Helper()
	got := b.claim(100)
	if !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(strings.FieldsSeq(want))) {
		b.Fatalf("claimed %q, want %q", strings.Join(got, " "), want)
	}
}

func (b *testBundle) take(names string) {
	b.Helper()
	for name := range strings.FieldsSeq(names) {
		if message, queued := b.queued[name]; queued {
			taken := must(b.store.Take(b.Context(), waybill.TakeRequest{Worker: "worker", Messages: []waybill.Message{message}}))(b.T)
			if len(taken) != 1 {
				b.Fatalf("the row of %s refuses its message", name)
			}
			b.runs[name] = taken[0]
			delete(b.queued, name)
		}
	}
}

func (b *testBundle) end(names string, ack store.Ack) {
	b.Helper()
	b.take(names)
	for name := range strings.FieldsSeq(names) {
		ack.Message = b.runs[name].Claim()
		if result := must(b.store.Ack(b.Context(), []store.Ack{ack}))(b.T)[0]; result != store.Recorded {
			b.Fatalf("the ack of %s is %s", name, result)
		}
	}
}

func (b *testBundle) succeed(names string) {
	b.Helper()
	b.end(names, store.Ack{Status: waybill.Succeeded})
}

func (b *testBundle) fail(names string) {
	b.Helper()
	b.end(names, store.Ack{Status: waybill.Failed, Error: "refused"})
}

func (b *testBundle) retry(filter store.Filter, want int) {
	b.Helper()
	if n := must(b.store.Retry(b.Context(), filter))(b.T); n != want {
		b.Fatalf("retried %d deliveries, want %d", n, want)
	}
}

func (b *testBundle) cancel(name string, status waybill.Status) {
	b.Helper()
	n, _, err := b.store.Cancel(b.Context(), store.Filter{IDs: []int64{b.runs[name].ID}, Status: status})
	if must(n, err)(b.T) != 1 {
		b.Fatalf("%s is not cancelled", name)
	}
}

func (b *testBundle) limit(s flow.Setting) {
	b.Helper()
	bubble.Tick() // claims recognise new rules by their time
	s.Receiver = receiver
	must(0, flowrows.TableOf(b.store).SetLimit(b.Context(), s))(b.T)
}

func (b *testBundle) waits(target string, want flow.Reason) flow.Wait {
	b.Helper()
	wait := must(flowrows.TableOf(b.store).Wait(b.Context(), receiver, target))(b.T)
	if wait.Reason != want {
		b.Fatalf("key %s waits for %+v, want %s", target, wait, want)
	}
	return wait
}
