package incoming_test

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/incoming"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/store"
)

func TestRowGivesTheDeliveriesOfFire(t *testing.T) {
	declare := func(b *testBundle) {
		targets := func(_ context.Context, j job) ([]waybill.Target, error) {
			return []waybill.Target{{Name: j.Name + "-x"}, {Name: j.Name + "-y", MaxAttempts: 3}}, nil
		}
		waybill.OnEach(b.registry, "each", targets, func(ctx context.Context, _ job, _ string) error { return b.record(ctx) })
		run := func(ctx context.Context, _ *waybill.Delivery) error { return b.record(ctx) }
		b.registry.Add(waybill.Receiver{Key: "all", Event: "*", Run: run})
		b.registry.Add(waybill.Receiver{Key: "other", Event: "order.*", Run: run})
		b.registry.Add(waybill.Receiver{Key: "later", Event: "job", Run: run, Options: waybill.Options{Delay: time.Hour}})
	}
	onEachStore(t, func(b *testBundle) {
		b.db.Exec(`INSERT INTO #incoming (name, payload, version, headers, correlation_id, occurred_at)
			VALUES ('job', '{"Name":  "ä1"}', 2, '{"tenant": "7"}', 'request', '2024-02-03 04:05:06.789+01:00')`)
		b.once()
		_, err := b.store.FireAll(b.Context(), waybill.Event{
			Name: "job", Payload: []byte(`{"Name":  "ä1"}`), Version: 2, Headers: map[string]string{"tenant": "7"},
			CorrelationID: "request", OccurredAt: time.Date(2024, 2, 3, 3, 5, 6, 789e6, time.UTC),
		})
		b.check(err)
		if early := b.deliver(); len(early) != 8 {
			b.Fatalf("%d deliveries ran before the delay was over, want 8", len(early))
		}
		b.db.SetClockOffset(2 * time.Hour)
		byEvent := map[int64][]string{}
		for _, d := range b.deliver() {
			e := d.Event
			byEvent[e.ID] = append(byEvent[e.ID], fmt.Sprint(d.Receiver, d.Target, d.MaxAttempts, d.DueAt.Sub(e.RecordedAt),
				e.Name, e.Version, string(e.Payload), e.Headers, e.CorrelationID, e.OccurredAt))
			slices.Sort(byEvent[e.ID])
		}
		if diff := cmp.Diff(byEvent[2], byEvent[1]); diff != "" || len(byEvent[1]) != 5 {
			b.Errorf("the row gave %d deliveries (-Fire +row):\n%s", len(byEvent[1]), diff)
		}
	}, declare)
}

func TestPollFindsRowsThroughAWrappedStore(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		stop := b.serve(pollOnly{b.store}, bridge.Options{Poll: 20 * time.Millisecond})
		for _, name := range numbered("a", 3) {
			b.insert(name)
			b.awaitIdle()
		}
		stop()
		b.wantDelivered("a1", "a2", "a3")
	})
}

// pollOnly is a wrapped store that gets no notifications.
type pollOnly struct{ store.Store }

func (pollOnly) Listen(context.Context, store.ListenRequest) error { return store.ErrNoNotifications }

// SQLite needs no statement for it, because its store watches the file.
func TestNotificationStartsARowBeforeThePoll(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		var listens atomic.Bool
		hooks := relay.Hooks{Listening: func(_ string, err error) { listens.Store(err == nil) }}
		b.serve(b.store, bridge.Options{Poll: time.Hour, RelayHooks: hooks})
		poll.Until(b, "the relay listens", listens.Load)
		for _, name := range numbered("a", 4) {
			b.insert(name)
			if b.db.Pool != nil {
				b.db.Exec(`NOTIFY shop_due`)
			}
			b.awaitIdle()
		}
		processes, err := b.store.Processes(b.Context())
		b.check(err)
		if !slices.ContainsFunc(processes, func(p store.Process) bool { return p.Kind == "relay" && p.Queue.Incoming }) {
			b.Error("the relay does not report that it fires incoming rows")
		}
	})
}

func TestRelayReadsNoBatchWhileNoRowIsDue(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.db.Exec(`INSERT INTO #incoming (name, payload) VALUES ('', '{}')`)
		b.once()
		var reads, polls atomic.Int64
		hooks := relay.Hooks{Polled: func(string, int, time.Duration, error) { polls.Add(1) }}
		counting := watched{b.store, func([]int64) { reads.Add(1) }}
		b.serve(counting, bridge.Options{Poll: 10 * time.Millisecond, RelayHooks: hooks})
		for _, name := range numbered("a", 5) {
			_, err := b.store.FireAll(b.Context(), job{name})
			b.check(err)
			b.awaitIdle()
		}
		poll.Until(b, "30 polls", func() bool { return polls.Load() >= 30 })
		if n := reads.Load(); n > 1 { // one at the start
			b.Errorf("the relay has read %d batches", n)
		}
	})
}

func TestModesOfPgxWithoutPreparedStatements(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, stores.Postgres(t, shop))
		for _, mode := range []string{"exec", "simple_protocol"} {
			address, err := url.Parse(b.db.URL())
			b.check(err)
			query := address.Query()
			query.Set("default_query_exec_mode", mode)
			address.RawQuery = query.Encode()
			b.store = b.connect(address.String())
			stop := b.serve(b.store, bridge.Options{Poll: 20 * time.Millisecond})
			for _, name := range numbered(mode, 2) {
				b.db.Exec(insertSQL(name) + `, ('', '{}')`)
				b.awaitIdle()
			}
			stop()
		}
		if rows := b.rows(); len(rows) != 4 || rows[0].Payload != "{}" {
			t.Errorf("the failed rows are %+v", rows)
		}
		b.wantDelivered("exec1", "exec2", "simple_protocol1", "simple_protocol2")
	})
}

// sink is a queue that accepts all messages.
type sink struct{ backend.TaskBackend }

func (sink) Enqueue(context.Context, string, []waybill.Message) error { return nil }

func TestOnceOfARelayFiresAndMovesRows(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.insert("a1", "b1")
		r, err := relay.New(relay.Config{Store: b.store, Backend: sink{}, Logger: b.logger})
		b.check(err)
		if moved, err := r.Once(b.Context(), 0); moved != 2 || err != nil {
			b.Errorf("Once moved %d rows, want 2: %v", moved, err)
		}
	})
}

func TestRelayOfAnOutboxFiresNoRows(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		declare := func(b *testBundle) {
			b.registry.AddLane("tasks", waybill.LaneOptions{External: true})
			b.registry.AddLane("empty", waybill.LaneOptions{})
			name := stored.AsynqOutbox("default")
			b.registry.Add(waybill.Receiver{
				Key: name, Event: name, Options: waybill.Options{Lane: "tasks"},
				Run: func(context.Context, *waybill.Delivery) error { return nil },
			})
		}
		b := setup(t, stores.SQLite(t, shop), declare)
		b.insert("a1")
		for _, lane := range []string{"tasks", "empty"} {
			incoming.New(b.store, lane, b.logger).Once(t.Context())
			b.wantLeft(1, 0)
		}
		b.once()
		b.wantLeft(0, 0)
	})
}

// unreliable loses two of five transactions: one before its commit, and one after it.
type unreliable struct {
	store.Store
	calls *int
}

func (u unreliable) Transaction(
	ctx context.Context, kind string, f func(context.Context, any, store.Store) error,
) error {
	lost := errors.New("the connection is lost")
	*u.calls++
	err := u.Store.Transaction(ctx, kind, func(ctx context.Context, tx any, in store.Store) error {
		if err := f(ctx, tx, in); err != nil || *u.calls%5 != 1 {
			return err
		}
		return lost
	})
	if *u.calls%5 == 3 {
		return lost
	}
	return err
}

func TestLostTransactionsAndAnswersGiveOneEventForEachRow(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		jobs := slices.Concat(numbered("a", 10), numbered("b", 10))
		b.insert(jobs...)
		firer := b.newFirer(unreliable{b.store, new(int)})
		poll.Until(b, "all rows are fired", func() bool {
			firer.Once(b.Context())
			return b.state().Waiting == 0
		})
		b.wantDelivered(jobs...)
	})
}

func TestDuplicatesAreDropped(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		_, err := b.store.FireAll(b.Context(), waybill.Envelope{Event: job{"a1"}, DedupeKey: "go"})
		b.check(err)
		b.db.Exec(`INSERT INTO #incoming (name, payload, dedupe_key) VALUES
			('job', '{"Name": "a2"}', 'go'), ('job', '{"Name": "a3"}', 'sql'), ('job', '{"Name": "a4"}', 'sql'),
			('job', '{"Name": 5}', 'bad'), ('job', '{"Name": "a6"}', 'bad'), ('job', '{"Name": "a7"}', NULL)`)
		b.once()
		b.wantLeft(0, 1)
		b.wantDelivered("a1", "a3", "a6", "a7")
	})
}

func TestARowWithTheKeyOfAnotherEventStaysAsFailed(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		_, err := b.store.FireAll(b.Context(), waybill.Envelope{Event: job{"a1"}, DedupeKey: "go"})
		b.check(err)
		b.db.Exec(`INSERT INTO #incoming (name, payload, dedupe_key) VALUES
			('paid', '{}', 'go'), ('job', '{"Name": "a2"}', 'sql'), ('paid', '{}', 'sql'), ('job', '{"Name": "a3"}', NULL)`)
		b.once()
		b.wantLeft(0, 2)
		b.wantDelivered("a1", "a2", "a3")
	})
}

func TestBatchesAreBoundedInRowsAndBytes(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		for range 3 {
			b.db.Exec(`INSERT INTO #incoming (name, payload) VALUES ('large', $1)`, `"`+strings.Repeat("x", 3<<20)+`"`)
		}
		b.insert("a1", "a2")
		for _, c := range []struct {
			except      []int64
			limit, rows int
			full        bool
		}{{nil, 100, 2, true}, {[]int64{1, 2}, 100, 3, false}, {[]int64{1, 2}, 2, 2, true}} {
			b.check(b.store.Transaction(b.Context(), "", func(ctx context.Context, _ any, in store.Store) error {
				batch, err := incoming.TableOf(in).Lock(ctx, incoming.Request{Except: c.except, Limit: c.limit})
				if len(batch.Rows) != c.rows || batch.Full != c.full {
					b.Errorf("%+v: the batch has %d rows, and Full is %t", c, len(batch.Rows), batch.Full)
				}
				return err
			}))
		}
		if shown := b.rows()[0].Payload; len(shown) > 2000 {
			b.Errorf("a listed payload has %d bytes", len(shown))
		}
	})
}
