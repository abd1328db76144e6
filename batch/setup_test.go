package batch_test

import (
	"context"
	"errors"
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
	"github.com/waybill-go/waybill/batch"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/test/advice"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// photo is a member. Its name says how its runs end: see testBundle.resize.
type photo struct{ Name string }

// album follows a batch.
type album struct{ Name string }

// testBundle is a database, and what the receivers of all its programs have seen.
type testBundle struct {
	*testing.T
	db     *stores.Database
	logger *slog.Logger
	log    *logtest.Log

	mu        sync.Mutex
	repaired  bool
	resized   []string
	published []string // as in "a 2/1/0", with the succeeded, failed and cancelled deliveries
}

var (
	testDatabase = stores.Options{Namespace: "shop", Shared: true, Timeout: time.Minute}
	byAnn        = ops.Action{By: "ann", Reason: "test"}
)

func onEachStore(t *testing.T, test func(*testBundle)) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) { test(setup(t, db)) }, testDatabase)
}

func setup(t *testing.T, db *stores.Database) *testBundle {
	b := &testBundle{T: t, db: db}
	b.logger, b.log = logtest.New()
	return b
}

func must[T any](value T, err error) func(testing.TB) T {
	return func(t testing.TB) T {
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

// events returns a registry without receivers.
func events() *waybill.Registry {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[photo](reg, "photo")
	waybill.Declare[album](reg, "album")
	return reg
}

// gallery returns a registry with the receivers resize and publish. The options are those of resize.
func (b *testBundle) gallery(opts ...waybill.Options) *waybill.Registry {
	reg := events()
	waybill.On(reg, "resize", b.resize, opts...)
	waybill.On(reg, "publish", b.publish)
	return reg
}

// orderedAlbums returns a registry in which publish is ordered by the name of the album.
func (b *testBundle) orderedAlbums() *waybill.Registry {
	reg := events()
	byName := &waybill.Flow{Ordered: true, Key: waybill.KeyOf(func(a album) string { return a.Name })}
	waybill.On(reg, "publish", b.publish, waybill.Options{Flow: byName})
	return reg
}

// resize takes 10 s for a slow photo. It fails for a broken one, until the test has set repaired.
func (b *testBundle) resize(ctx context.Context, p photo) error {
	if strings.HasPrefix(p.Name, "slow") {
		select {
		case <-time.After(10 * time.Second):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if strings.HasPrefix(p.Name, "broken") && !b.repaired {
		return waybill.Permanent(errors.New("not an image"))
	}
	b.resized = append(b.resized, p.Name)
	return nil
}

func (b *testBundle) publish(ctx context.Context, a album) error {
	result, found := batch.ResultFrom(ctx)
	if !found {
		b.Errorf("album %s has no result", a.Name)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.published = append(b.published, fmt.Sprintf("%s %d/%d/%d", a.Name, result.Succeeded, result.Failed, result.Cancelled))
	return nil
}

func (b *testBundle) repair() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.repaired = true
}

// after lets time pass, and then checks all albums that have been published.
func (b *testBundle) after(wait time.Duration, albums ...string) {
	b.Helper()
	time.Sleep(wait)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.equal("published", slices.Sorted(slices.Values(b.published)), albums)
}

// run runs a program until stop is called, or the test ends.
func (b *testBundle) run(st store.Store) (stop func()) { return b.runWith(st, bridge.Options{}) }

func (b *testBundle) runWith(st store.Store, options bridge.Options) (stop func()) {
	options.Logger = b.logger
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		if err := bridge.Run(ctx, st, local.New(), options); err != nil {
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

func inTx(ctx context.Context, st store.Store, f func(waybill.Tx) error) error {
	return st.Transaction(ctx, "", func(_ context.Context, tx any, _ store.Store) error { return f(port.TxOf(tx)) })
}

func fire(ctx context.Context, st store.Store, tx waybill.Tx, members ...any) (ids []int64, err error) {
	for _, member := range members {
		id, err := st.Fire(ctx, tx, member)
		if err != nil {
			return nil, err
		}
		ids = append(ids, id)
	}
	return ids, nil
}

// start fires members, and starts their batch in the same transaction.
func (b *testBundle) start(st store.Store, then any, options batch.Options, members ...any) (id int64, ids []int64) {
	b.Helper()
	err := inTx(b.Context(), st, func(tx waybill.Tx) (err error) {
		if ids, err = fire(b.Context(), st, tx, members...); err == nil {
			id, err = batch.Start(b.Context(), st, tx, then, ids, options)
		}
		return err
	})
	if err != nil {
		b.Fatal(err)
	}
	return id, ids
}

// later is a member that is due in an hour.
func later(name string) waybill.Envelope {
	return waybill.Envelope{Event: photo{name}, DueAt: time.Now().Add(time.Hour)}
}

func (b *testBundle) cancel(st store.Store, filter store.Filter) {
	b.Helper()
	if n, _, err := ops.Cancel(b.Context(), st, filter, byAnn); n == 0 || err != nil {
		b.Fatalf("cancelled %d: %v", n, err)
	}
}

func (b *testBundle) shown(st store.Store, id int64) ops.Batch {
	b.Helper()
	page, _, err := ops.Batches(b.Context(), st, ops.BatchFilter{ID: id})
	return must(page, err)(b)[0]
}

// problem returns the text of the problem batch_overdue, or "".
func (b *testBundle) problem(st store.Store) string {
	b.Helper()
	for _, problem := range must(ops.Status(b.Context(), st, nil))(b).Problems {
		if problem.Kind == "batch_overdue" {
			return problem.Text
		}
	}
	return ""
}

func (b *testBundle) contains(text string, parts ...string) {
	b.Helper()
	for _, part := range parts {
		if !strings.Contains(advice.Plain(text), part) {
			b.Errorf("%q lacks %q", text, part)
		}
	}
}
