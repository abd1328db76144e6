package subscription_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/incoming"
	"github.com/waybill-go/waybill/internal/feature/subscription"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

// job is an event such as "a1", of the key "a".
type job struct{ Name string }

func (j job) key() string { return strings.TrimRight(j.Name, "0123456789") }

var quiet = slog.New(slog.DiscardHandler)

// testBundle is a database with a program that fires and declares no receiver.
type testBundle struct {
	*testing.T
	db  *stores.Database
	api store.Store

	mu   sync.Mutex
	runs []string // what receivers have seen
}

var testDatabase = stores.Options{Namespace: "shop", Shared: true, Conns: 10, Timeout: time.Minute}

func onEachStore(t *testing.T, test func(*testBundle)) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) { test(setup(t, db)) }, testDatabase)
}

func onPostgres(t *testing.T) *testBundle { return setup(t, stores.Postgres(t, testDatabase)) }

func setup(t *testing.T, db *stores.Database) *testBundle {
	return &testBundle{T: t, db: db, api: db.Open(waybill.NewRegistry("shop"))}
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

func (b *testBundle) equal(what string, got, want any) {
	b.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		b.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

// crm returns a registry with a receiver that subscribes to jobs, or to other events.
func (b *testBundle) crm(changes ...func(*waybill.Receiver)) *waybill.Registry {
	receiver := waybill.Receiver{Key: "crm", Event: "job", Options: waybill.Options{Subscribe: true}}
	receiver.Run = func(_ context.Context, d *waybill.Delivery) error {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.runs = append(b.runs, jobOf(d.Event).Name)
		return nil
	}
	for _, change := range changes {
		change(&receiver)
	}
	reg := waybill.NewRegistry("shop")
	reg.Add(receiver)
	return reg
}

func events(names ...string) func(*waybill.Receiver) {
	return func(r *waybill.Receiver) { r.Event, r.Events = "", names }
}

func ordered(r *waybill.Receiver) { r.Flow = &waybill.Flow{Ordered: true, Key: waybill.KeyOf(job.key)} }

func targets(f func(context.Context, job) ([]waybill.Target, error)) func(*waybill.Receiver) {
	return func(r *waybill.Receiver) {
		r.Targets = func(ctx context.Context, e *waybill.Event) ([]waybill.Target, error) { return f(ctx, jobOf(e)) }
	}
}

func jobOf(event *waybill.Event) (j job) {
	_ = json.Unmarshal(event.Payload, &j) // other events have no name
	return j
}

func raw(event, name string) waybill.Event {
	return waybill.Event{Name: event, Payload: fmt.Appendf(nil, `{"Name":%q}`, name)}
}

// fire fires jobs from the program without receivers, each in its own call.
func (b *testBundle) fire(names ...string) {
	b.Helper()
	for _, name := range names {
		must(b.api.FireAll(b.Context(), raw("job", name)))(b.T)
	}
}

// start does what a relay does at its start: it subscribes, and plans the placeholders.
func (b *testBundle) start(reg *waybill.Registry) store.Store {
	st := b.db.Open(reg)
	subscription.New(st, waybill.DefaultLane, slog.New(slog.NewTextHandler(b.Output(), nil)), nil).Once(b.Context())
	return st
}

// insert inserts jobs with SQL.
func (b *testBundle) insert(names ...string) {
	b.Helper()
	for _, name := range names {
		b.db.Exec(fmt.Sprintf(`INSERT INTO #incoming (name, payload) VALUES ('job', '{"Name": "%s"}')`, name))
	}
}

func (b *testBundle) fireRows(st store.Store) {
	incoming.New(st, waybill.DefaultLane, quiet).Once(b.Context())
}

// plan plans the placeholders of the first receiver that are due, and returns the errors of the others.
func (b *testBundle) plan(st store.Store) (failed []error) {
	b.Helper()
	for more := true; more; {
		planned := must(subscription.TableOf(st).Plan(b.Context(), st.Info().Registry.Receivers("")[0].Key))(b.T)
		more, failed = planned.More, append(failed, planned.Failed...)
	}
	return failed
}

// run runs a relay and a worker until stop is called.
func (b *testBundle) run(st store.Store, every time.Duration) (stop func()) {
	ctx, cancel := context.WithCancel(b.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := bridge.Run(ctx, st, local.New(), bridge.Options{Poll: every, Logger: quiet}); err != nil {
			b.Error(err)
		}
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	b.Cleanup(stop)
	return stop
}

// deliver runs a program until nothing is owed, and returns what its receivers have seen.
func (b *testBundle) deliver(st store.Store) []string {
	b.Helper()
	defer b.run(st, 10*time.Millisecond)()
	poll.Until(b.T, "nothing is owed", func() bool {
		return !slices.ContainsFunc(must(b.api.Counts(b.Context()))(b.T), func(c store.Count) bool {
			return !c.Status.Settled()
		})
	})
	return b.seen()
}

func (b *testBundle) seen() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.runs)
}

// pending returns the pending rows of one receiver name, oldest first.
func (b *testBundle) pending(receiver string) []store.Delivery {
	b.Helper()
	found := must(b.api.Deliveries(b.Context(), store.Filter{Status: waybill.Pending, Limit: -1}))(b.T)
	found = slices.DeleteFunc(found, func(d store.Delivery) bool { return d.Receiver != receiver })
	slices.SortFunc(found, func(x, y store.Delivery) int { return int(x.ID - y.ID) })
	return found
}

func (b *testBundle) placeholders() []store.Delivery {
	return b.pending(stored.PlaceholderReceiver("crm"))
}

func (b *testBundle) subscriptions() []subscription.Subscription {
	b.Helper()
	all := must(subscription.TableOf(b.api).Active(b.Context()))(b.T)
	must(0, subscription.TableOf(b.api).CountPlaceholders(b.Context(), all))(b.T)
	return all
}

func sorted(names []string) []string { return slices.Sorted(slices.Values(names)) }
