package bridge_test

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
)

// A backlog that waits for its own limit can't use more slots, so the other lanes mustn't leave it any.
func TestABacklogBehindALimitLeavesTheSlotsToOtherLanes(t *testing.T) {
	t.Parallel()
	for _, queue := range []string{"shared", "local"} {
		t.Run(queue, func(t *testing.T) {
			t.Parallel()
			stores.Each(t, func(t *testing.T, db *stores.Database) {
				// Each worker has 10 slots, and the limited lane either uses one of them or keeps it as a spare.
				if used := slotsBesideALimit(t, db, queue); used < 17.5 {
					t.Errorf("the other lane has used %.1f of 18 slots", used)
				}
			}, stores.Options{Shared: true})
		})
	}
}

// slotsBesideALimit returns the average number of runs that a lane with a backlog has on two workers.
func slotsBesideALimit(t *testing.T, db *stores.Database, queue string) (used float64) {
	var running atomic.Int64
	work := func(ctx context.Context, d *waybill.Delivery) error {
		if d.Receiver == "bulk" {
			running.Add(1)
			defer running.Add(-1)
		}
		clock.Sleep(ctx, time.Duration(300+rand.New(rand.NewPCG(uint64(d.ID), 0)).IntN(400))*time.Millisecond)
		return nil
	}
	reg, eight := waybill.NewRegistry("shop"), &waybill.Flow{Limit: waybill.Limit{Concurrency: 8}}
	reg.Add(waybill.Receiver{Key: "bulk", Event: "job", Run: work})
	reg.Add(waybill.Receiver{Key: "crm", Event: "job", Run: work, Options: waybill.Options{Lane: "crm", Flow: eight}})
	ctx, stop := context.WithCancel(t.Context())
	var all sync.WaitGroup
	defer all.Wait()
	defer stop()

	producer, d := db.Open(reg), dealer{lanes: map[string]*dealtLane{}}
	if _, err := producer.FireAll(ctx, slices.Repeat([]any{waybill.Event{Name: "job", Payload: []byte("{}")}}, 300)...); err != nil {
		t.Fatal(err)
	}
	lower := ops.LimitRequest{Receiver: "crm", LimitValues: ops.LimitValues{Concurrency: new(1)}}
	if _, err := ops.SetLimit(ctx, producer, lower, ops.Action{}); err != nil {
		t.Fatal(err)
	}
	for lane := range reg.Lanes() {
		messages := make(chan waybill.Message, 1000)
		d.lanes[producer.Info().Queue(lane)] = &dealtLane{messages, []chan waybill.Message{messages}}
	}
	for range 2 {
		st, q := db.Open(reg), backend.TaskBackend(hand{dealer: d})
		if queue == "local" {
			q = local.New()
		}
		all.Go(func() {
			if err := bridge.Run(ctx, st, q, bridge.Options{Drain: time.Millisecond, Logger: slog.New(slog.DiscardHandler)}); err != nil {
				t.Error(err)
			}
		})
	}
	time.Sleep(time.Second)
	for range 400 {
		time.Sleep(10 * time.Millisecond)
		used += float64(running.Load()) / 400
	}
	return used
}

// Order and limits leave gaps between a backlog's rows, in which a queue lets the rest of the lane through. A claim of
// one row for each free slot would close those gaps, because it always gets the oldest row.
func TestABacklogBehindALimitLetsItsLaneThroughWithoutAQueue(t *testing.T) {
	t.Parallel()
	type export struct{ Customer int }
	type mail struct{}
	byCustomer := waybill.KeyOf(func(e export) string { return strconv.Itoa(e.Customer) })
	for name, flow := range map[string]*waybill.Flow{
		"concurrency": {Limit: waybill.Limit{Concurrency: 10}},
		"order":       {Key: byCustomer, Ordered: true},
		"per key":     {Key: byCustomer, PerKey: waybill.Limit{Concurrency: 1}},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			var mailed atomic.Int64
			reg := waybill.NewRegistry("shop")
			waybill.Declare[export](reg, "export")
			waybill.Declare[mail](reg, "mail")
			waybill.On(reg, "exports", func(ctx context.Context, _ export) error {
				random := rand.New(rand.NewPCG(uint64(waybill.DeliveryFrom(ctx).ID), 0))
				clock.Sleep(ctx, time.Duration(1500+random.IntN(1500))*time.Millisecond)
				return nil
			}, waybill.Options{Flow: flow})
			waybill.On(reg, "mails", func(ctx context.Context, _ mail) error {
				clock.Sleep(ctx, 100*time.Millisecond)
				mailed.Add(1)
				return nil
			})
			st := stores.SQLite(t).Open(reg)
			var exports []any
			for i := range 200 {
				exports = append(exports, export{i % 10})
			}
			if _, err := st.FireAll(t.Context(), exports...); err != nil {
				t.Fatal(err)
			}
			ctx, stop := context.WithCancel(t.Context())
			var running sync.WaitGroup
			defer running.Wait()
			defer stop()
			running.Go(func() {
				if err := bridge.Run(ctx, st, local.New(), bridge.Options{Drain: time.Millisecond, Logger: slog.New(slog.DiscardHandler)}); err != nil {
					t.Error(err)
				}
			})
			for range 200 {
				time.Sleep(100 * time.Millisecond)
				if _, err := st.FireAll(ctx, mail{}); err != nil {
					t.Fatal(err)
				}
			}
			if n := mailed.Load(); n < 170 {
				t.Errorf("only %d of 200 mails have been sent beside the backlog", n)
			}
		})
	}
}
