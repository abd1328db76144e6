//go:build system || soak

package e2e

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/soak"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

const (
	indexerRecord = "INDEXER_RECORD"
	documentKeys  = 4
)

type document int

func (d document) isBad() bool { return d%97 == 50 }

// indexer appends a line for each document of a call to a file, just before the call returns.
func indexer(record string) *waybill.Registry {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[document](reg, "document")
	reg.AddLane(waybill.DefaultLane, waybill.LaneOptions{QueueLease: short})
	key := waybill.KeyOf(func(d document) string { return fmt.Sprint(d % documentKeys) })
	waybill.OnMany(reg, "index", func(ctx context.Context, documents []document) (result error) {
		time.Sleep(50 * time.Millisecond)
		var lines []byte
		for _, d := range documents {
			lines = fmt.Appendln(lines, d, time.Now().UnixMicro())
			if d.isBad() {
				result = errors.New("bad document")
			}
		}
		if ctx.Err() != nil { // it may have lost its lease
			return waybill.Snooze(0)
		}
		file, err := os.OpenFile(record, os.O_APPEND|os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		_, err = file.Write(lines)
		return errors.Join(result, err, file.Close())
	}, waybill.Options{
		MaxEvents: 10, MaxAttempts: 1, Lease: short, Backoff: waybill.Backoff{Base: 10 * time.Millisecond},
		Flow: &waybill.Flow{Key: key, Ordered: true, SkipFailed: true},
	})
	return reg
}

func TestCallsRaceWithCancelsAndKills(t *testing.T) {
	t.Parallel()
	type pair struct {
		name  string
		store func(testing.TB, ...stores.Options) *stores.Database
		queue func(testing.TB) string
	}
	local := func(testing.TB) string { return "local:" }
	for _, p := range soak.First(1, []pair{
		{"PostgreSQL and River", stores.Postgres, func(testing.TB) string { return "river:" }},
		{"PostgreSQL and RabbitMQ", stores.Postgres, services.RabbitMQ},
		{"MySQL and Asynq", stores.MySQL, func(t testing.TB) string { return services.OwnRedis(t).URL }},
		{"SQLite", stores.SQLite, local},
	}) {
		t.Run(p.name, func(t *testing.T) {
			parallelButBusy(t)
			db := p.store(t, stores.Options{Shared: true})
			b := &testBundle{T: t, store: db.Open(indexer(""))}
			record := b.file("")
			b.env = []string{"WAYBILL_STORE=" + db.URL(), "WAYBILL_BACKEND=" + p.queue(t), "WAYBILL_POLL=100ms", indexerRecord + "=" + record}
			b.run("indexer", "migrate")
			auditCalls(b, record, raceCalls(b, db, soak.Size(1, soak.Longer(4))))
		})
	}
}

// raceCalls kills a process in each round, and keeps cancelling one of the oldest deliveries. It returns when each
// cancel reported its success.
func raceCalls(b *testBundle, db *stores.Database, rounds int) map[int64]time.Time {
	const perRound = 300
	cancelledAt, random, busy := map[int64]time.Time{}, rand.New(rand.NewPCG(1, 2)), 0
	b.up(b.start("indexer", "run", "--slots", "2"))
	for round := range rounds {
		victim := b.start("indexer", "run", "--slots", "2")
		b.up(victim)
		var documents []any
		for i := range perRound {
			documents = append(documents, document(round*perRound+i))
		}
		_, err := b.store.FireAll(b.Context(), documents...)
		b.must(err)
		poll.Until(b.T, "the round to finish", func() bool {
			time.Sleep(50 * time.Millisecond)
			pending, err := b.store.Deliveries(b.Context(), store.Filter{Status: waybill.Pending, Limit: -1})
			b.must(err)
			if len(pending) < perRound*2/3 && victim.Running() {
				victim.Kill()
			}
			if len(pending) == 0 {
				return db.Count("delivery") == 0
			}
			id := pending[len(pending)-1-random.IntN(min(len(pending), 40))].ID
			cancelled, running, err := ops.Cancel(b.Context(), b.store, store.Filter{IDs: []int64{id}}, ops.Action{})
			b.must(err)
			if busy += running; cancelled > 0 {
				cancelledAt[id] = time.Now()
			}
			return false
		})
	}
	b.Logf("%d cancels succeeded, %d found their delivery in a call, and %d kills cost %d calls", len(cancelledAt), busy, rounds,
		db.Count("history WHERE starts > attempts AND outcome <> 'deferred'"))
	if n := db.Count("history WHERE outcome IN ('succeeded', 'failed', 'cancelled')"); n != rounds*perRound {
		b.Errorf("%d deliveries have %d outcomes", rounds*perRound, n)
	}
	return cancelledAt
}

func auditCalls(b *testBundle, record string, cancelledAt map[int64]time.Time) {
	text, err := os.ReadFile(record)
	b.must(err)
	lastRun, newest := map[document]time.Time{}, map[document]document{}
	for line := range strings.Lines(string(text)) {
		var d document
		var micros int64
		_, err := fmt.Sscan(line, &d, &micros)
		b.must(err)
		if lastRun[d].IsZero() && d < newest[d%documentKeys] {
			b.Errorf("document %d first ran after %d", d, newest[d%documentKeys])
		}
		lastRun[d], newest[d%documentKeys] = time.UnixMicro(micros), max(d, newest[d%documentKeys])
	}
	all, err := b.store.Deliveries(b.Context(), store.Filter{Limit: -1})
	b.must(err)
	for i, delivery := range all {
		d, want := document(len(all)-1-i), waybill.Succeeded
		at, cancelled := cancelledAt[delivery.ID]
		switch {
		case cancelled && lastRun[d].After(at):
			b.Errorf("document %d was still running after its cancel", d)
		case cancelled:
			want = waybill.Cancelled
		case lastRun[d].IsZero():
			b.Errorf("document %d never ran", d)
		case d.isBad():
			want = waybill.Failed
		}
		if delivery.Status != want {
			b.Errorf("document %d is %s, want %s: %s", d, delivery.Status, want, delivery.LastError)
		}
	}
}
