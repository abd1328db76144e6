//go:build system || soak

// Package upgrade_test checks that stored data survives an upgrade, and that today's code runs beside the last release.
// It migrates, copies and restores stores that testdata/record.sh has recorded with earlier releases, and it replaces
// the processes of the last release one by one under load.
package upgrade_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/connect/wire"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
)

var quiet = slog.New(slog.DiscardHandler)

// testBundle is an empty database of one kind.
type testBundle struct {
	*testing.T
	kind    string
	source  string // URL or path
	db      *sql.DB
	options wire.StoreOptions

	mu  sync.Mutex
	ran []string

	user string // the one in options.URL, if the test has created it
}

func setup(t *testing.T, kind string) *testBundle {
	b := &testBundle{T: t, kind: kind}
	b.options = wire.StoreOptions{Registry: b.registry(), Keep: -1, Logger: quiet}
	var err error
	switch kind {
	case "postgres":
		b.source = services.Postgres(t)
		b.options.URL = b.source
		b.db = stdlib.OpenDB(*services.PoolConfig(t, b.source).ConnConfig)
	case "sqlite":
		b.source = filepath.Join(t.TempDir(), "my shop.db")
		b.options.URL = "sqlite:" + b.source
		b.db, err = sql.Open("sqlite", b.source+"?_pragma=busy_timeout(30000)")
	case "mysql":
		b.source = services.MySQL(t)
		b.options.URL = b.source
		b.db = services.MySQLPool(t, b.source, "multiStatements=true")
	default:
		t.Fatalf("there are no recordings of %s: add them with testdata/record.sh", kind)
	}
	b.must(err)
	t.Cleanup(func() { b.db.Close() })
	return b
}

// olderStores have existed since the first release. MySQL came after 0.7.0, and began with format 2.
var olderStores = []string{"postgres", "sqlite"}

func onEachStore(t *testing.T, test func(b *testBundle)) {
	onOlderStores(t, test)
	onStore(t, "mysql", test)
}

func onOlderStores(t *testing.T, test func(b *testBundle)) {
	t.Parallel()
	for _, kind := range olderStores {
		onStore(t, kind, test)
	}
}

// onStore runs MySQL on the wall clock, because the connections of package wire cannot follow the simulated clock.
func onStore(t *testing.T, kind string, test func(b *testBundle)) {
	if kind == "mysql" {
		runOn(t, kind, test)
		return
	}
	bubble.Run(t, kind, func(t *testing.T) { test(setup(t, kind)) })
}

// registry declares the receivers of the recordings. Each is named after the state of its delivery.
func (b *testBundle) registry() *waybill.Registry {
	reg := waybill.NewRegistry("shop")
	run := func(_ context.Context, d *waybill.Delivery) error {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.ran = append(b.ran, fmt.Sprintf("%s%s %d", d.Receiver, d.Target, d.Attempt))
		d.Answer = d.IdempotencyKey()
		if string(d.Event.Payload) != `{"ID":1}` {
			b.Errorf("%s got the payload %q", d.Receiver, d.Event.Payload)
		}
		return nil
	}
	for key := range strings.FieldsSeq("pending queued running released delayed retrying backoff deferred succeeded failed orphaned cancelled scheduled targets") {
		reg.Add(waybill.Receiver{Key: key, Event: "order", Run: run})
	}
	reg.Add(waybill.Receiver{Key: "paused", Event: "order", Run: run, Options: waybill.Options{Lane: "mail"}})
	reg.Add(waybill.Receiver{Key: "new", Event: "new", Run: run})
	return reg
}

func (b *testBundle) must(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func (b *testBundle) says(err error, parts ...string) {
	b.Helper()
	for _, part := range parts {
		if err == nil || !strings.Contains(err.Error(), part) {
			b.Fatalf("got %v, want an error with %q", err, part)
		}
	}
}

func (b *testBundle) equal(what string, got, want any) {
	b.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		b.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

// sql adapts a statement. "new." begins a table of today, and "old." one of format 1.
func (b *testBundle) sql(text string) string {
	if b.kind == "postgres" {
		return strings.NewReplacer("new.", "waybill.", "old.", "waybill.").Replace(text)
	}
	return strings.NewReplacer("new.", "waybill_", "old.", "").Replace(text)
}

func (b *testBundle) exec(text string) {
	b.Helper()
	_, err := b.db.Exec(b.sql(text))
	b.must(err)
}

// load reads a recording. Its format is a number, or the rest of its folder's name.
func (b *testBundle) load(format any) *testBundle {
	b.Helper()
	dump, err := os.ReadFile(fmt.Sprintf("testdata/format%v/%s.sql", format, b.kind))
	b.must(err)
	_, err = b.db.Exec(string(dump))
	b.must(err)
	return b
}

func (b *testBundle) migrate() (changed bool) {
	b.Helper()
	options := b.options
	options.Keep = 0 // as in `bridge migrate`; SQLite opens the store to migrate it, and would record the time
	changed, err := wire.Migrate(b.Context(), options)
	b.must(err)
	return changed
}

func (b *testBundle) migrateError() error {
	_, err := wire.Migrate(b.Context(), b.options)
	return err
}

func (b *testBundle) open() store.Store {
	b.Helper()
	if b.kind == "postgres" && bubble.Inside(b) { // the pool of package wire cannot follow the simulated clock
		options := postgres.Options{Namespace: b.options.Namespace, Keep: b.options.Keep, Logger: b.options.Logger}
		st, err := postgres.Open(b.Context(), services.Pool(b, b.options.URL), b.options.Registry, options)
		b.must(err)
		return st
	}
	st, closeStore, err := wire.OpenStore(b.Context(), b.options)
	b.must(err)
	b.Cleanup(closeStore)
	return st
}

// expectRepair expects a store to refuse the tables, and one migration to put that right.
func (b *testBundle) expectRepair(missing string) {
	b.Helper()
	if b.kind != "sqlite" { // it migrates when it is opened
		b.says(b.openError(), "run `bridge migrate`")
	}
	b.equal("changes without "+missing, []bool{b.migrate(), b.migrate()}, []bool{true, false})
}

func (b *testBundle) openError() error {
	_, closeStore, err := wire.OpenStore(b.Context(), b.options)
	if err == nil {
		closeStore()
	}
	return err
}

// deliver runs until exactly these runs have succeeded. Each is a receiver, a target and an attempt.
func (b *testBundle) deliver(st store.Store, want ...string) {
	b.Helper()
	before := b.count(st, waybill.Succeeded)
	b.ran = nil
	b.runUntil(st, func() bool { return b.count(st, waybill.Succeeded) >= before+len(want) })
	b.equal("runs", slices.Sorted(slices.Values(b.ran)), slices.Sorted(slices.Values(want)))
}

func (b *testBundle) runUntil(st store.Store, done func() bool) {
	b.Helper()
	ctx, cancel := context.WithCancel(b.Context())
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- bridge.Run(ctx, st, local.New(), bridge.Options{Logger: quiet}) }()
	poll.Until(b, "the deliveries have run", done)
	cancel()
	b.must(<-ended)
}

func (b *testBundle) count(st store.Store, status waybill.Status) int {
	n, err := st.Matching(b.Context(), store.CountRequest{Filter: store.Filter{Status: status}})
	b.must(err)
	return n
}

var newEvent = waybill.Event{Name: "new", Payload: []byte(`{"ID":1}`)}

func setClock(st store.Store, now time.Time) {
	st.(stores.Store).SetClockOffset(time.Until(now))
}

// afterTheRecording sets a time at which all recorded leases have expired, and delays of a century have not.
func afterTheRecording(st store.Store) { setClock(st, time.Date(2050, 1, 1, 0, 0, 0, 0, time.UTC)) }

// works delivers the due rows of a recording, and a new event.
func (b *testBundle) works() store.Store {
	b.Helper()
	st := b.open()
	afterTheRecording(st)
	recorded, err := st.Deliveries(b.Context(), store.Filter{}) // the newest comes first
	b.must(err)
	if ids, err := st.FireAll(b.Context(), withKey("order", "order-1")); !errors.Is(err, waybill.ErrDuplicate) {
		b.Errorf("with a recorded dedupe key: %v, %v", ids, err)
	}
	_, err = st.FireAll(b.Context(), newEvent)
	b.must(err)
	b.deliver(st, "new 1", "pending 1", "queued 1", "running 1", "released 1", "retrying 2", "deferred 1", "targetsMüller 1", "targetso'neil 1")
	added, err := st.Deliveries(b.Context(), store.Filter{Receiver: "new"})
	b.must(err)
	if len(added) != 1 || added[0].ID <= recorded[0].ID {
		b.Errorf("want one new delivery with an id above %d, got %+v", recorded[0].ID, added)
	}
	return st
}

// onTheWallClock is onEachStore for tests with other processes, RabbitMQ or the server's timers.
func onTheWallClock(t *testing.T, test func(b *testBundle)) {
	t.Parallel()
	for _, kind := range stores.Kinds() {
		runOn(t, kind.Name, test)
	}
}

func onOlderStoresOnTheWallClock(t *testing.T, test func(b *testBundle)) {
	t.Parallel()
	for _, kind := range olderStores {
		runOn(t, kind, test)
	}
}

func runOn(t *testing.T, kind string, test func(b *testBundle)) {
	t.Run(kind, func(t *testing.T) {
		t.Parallel()
		test(setup(t, kind))
	})
}

func withKey(name, key string) waybill.Envelope {
	return waybill.Envelope{Event: waybill.Event{Name: name, Payload: []byte("{}")}, DedupeKey: key}
}
