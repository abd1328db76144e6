package bridge_test

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/gated"
	"github.com/waybill-go/waybill/internal/test/soak"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

// These are the ways in which a lane can fetch.
const (
	inMemory    = "local"
	besideOrder = "local-with-order" // claims ahead, because a second receiver is ordered
	ourAdapter  = "our-adapter"
	ownAdapter  = "own-adapter" // fetches a message for every slot
)

var waysToFetch = []string{inMemory, besideOrder, ourAdapter, ownAdapter}

func inOrder() *waybill.Flow {
	return &waybill.Flow{Ordered: true, Key: waybill.KeyOf(func(struct{}) string { return "all" })}
}

// sharingLane has one receiver with work.
type sharingLane struct {
	fetches string
	takes   time.Duration // on average
	flow    *waybill.Flow

	name          string
	running, done atomic.Int64
}

// mixedQueues consumes each lane in the way that its name ends with.
type mixedQueues map[string]chan waybill.Message

func (q mixedQueues) Enqueue(_ context.Context, queue string, messages []waybill.Message) error {
	for _, message := range messages {
		q[queue] <- message
	}
	return nil
}

func (q mixedQueues) Depth(_ context.Context, queue string) (backend.Depth, error) {
	return backend.Depth{Ready: new(len(q[queue]))}, nil
}

func (q mixedQueues) Consume(ctx context.Context, queue string, slots int, handle backend.Handler) error {
	if !strings.HasSuffix(queue, ownAdapter) {
		return gated.Consume(ctx, q[queue], slots, handle)
	}
	var running sync.WaitGroup
	for range slots {
		running.Go(func() {
			for ctx.Err() == nil {
				select {
				case message := <-q[queue]:
					_ = handle(ctx, message)
				case <-ctx.Done():
				}
			}
		})
	}
	running.Wait()
	return nil
}

type sharingProgram struct {
	t *testing.T
	store.Store
}

// share starts processes whose workers serve all the lanes.
func share(t *testing.T, processes, slots int, lanes ...*sharingLane) sharingProgram {
	reg := waybill.NewRegistry("shop")
	for i, l := range lanes {
		l.name = fmt.Sprintf("lane%d-%s", i, l.fetches)
		reg.AddLane(l.name, waybill.LaneOptions{InRelay: strings.HasPrefix(l.fetches, inMemory)})
		run := func(ctx context.Context, d *waybill.Delivery) error {
			l.running.Add(1)
			defer l.running.Add(-1)
			random := rand.New(rand.NewPCG(uint64(d.ID), 0))
			clock.Sleep(ctx, l.takes*3/4+time.Duration(random.Int64N(int64(l.takes/2))))
			l.done.Add(1)
			return nil
		}
		reg.Add(waybill.Receiver{Key: l.name, Event: l.name, Run: run, Options: waybill.Options{Lane: l.name, Flow: l.flow}})
		if l.fetches == besideOrder {
			ordered := waybill.Options{Lane: l.name, Flow: inOrder()}
			reg.Add(waybill.Receiver{Key: "idle-" + l.name, Event: "rare", Run: run, Options: ordered})
		}
	}
	st, queues := stores.SQLite(t).Open(reg), mixedQueues{}
	for name := range reg.Lanes() {
		queues[st.Info().Queue(name)] = make(chan waybill.Message, 10_000)
	}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	for range processes {
		running.Go(func() {
			options := bridge.Options{Slots: slots, Drain: time.Millisecond, Logger: slog.New(slog.DiscardHandler)}
			if err := bridge.Run(t.Context(), st, queues, options); err != nil {
				t.Error(err)
			}
		})
	}
	return sharingProgram{t, st}
}

func (p sharingProgram) fire(l *sharingLane, n int) {
	if _, err := p.FireAll(p.t.Context(), slices.Repeat([]any{waybill.Event{Name: l.name, Payload: []byte("{}")}}, n)...); err != nil {
		p.t.Fatal(err)
	}
}

// slotsOf returns how many slots each lane uses on average.
func slotsOf(lanes []*sharingLane, length time.Duration) []float64 {
	const samples = 200
	used := make([]float64, len(lanes))
	for range samples {
		time.Sleep(length / samples)
		for i, l := range lanes {
			used[i] += float64(l.running.Load()) / samples
		}
	}
	return used
}

// The first lane has filled the worker by the time that the second one gets its backlog.
func TestLanesWithBacklogsGetEqualPartsHoweverTheyFetch(t *testing.T) {
	t.Parallel()
	const long, short, quick = 2 * time.Second, 400 * time.Millisecond, 120 * time.Millisecond
	lengths := soak.First(1, [][2]time.Duration{{long, short}, {short, long}, {long, quick}, {quick, long}})
	for _, first := range waysToFetch {
		for _, second := range waysToFetch {
			for _, takes := range lengths {
				bubble.Run(t, fmt.Sprintf("%s,%s/%s,%s", first, second, takes[0], takes[1]), func(t *testing.T) {
					lanes := []*sharingLane{{fetches: first, takes: takes[0]}, {fetches: second, takes: takes[1]}}
					p := share(t, 1, 10, lanes...)
					for _, l := range lanes {
						p.fire(l, int(100*time.Second/l.takes))
						time.Sleep(3 * time.Second)
					}
					part := 5.0
					if first == besideOrder || second == besideOrder {
						part = 4 // the idle receiver has a spare slot
					}
					if used := slotsOf(lanes, 5*time.Second); slices.Min(used) < part-0.5 {
						t.Errorf("the lanes use %.1f slots, want %.0f for each", used, part)
					}
				})
			}
		}
	}
}

func TestUrgentWorkKeepsUpBesideAnotherLanesBacklog(t *testing.T) {
	t.Parallel()
	for _, fetches := range soak.First(2, []string{besideOrder, ownAdapter, inMemory, ourAdapter}) {
		bubble.Run(t, fetches, func(t *testing.T) {
			exports := &sharingLane{fetches: fetches, takes: 2 * time.Second}
			mails := &sharingLane{fetches: inMemory, takes: 400 * time.Millisecond}
			p := share(t, 1, 10, exports, mails)
			p.fire(exports, 300)
			for range 240 {
				p.fire(mails, 1)
				time.Sleep(time.Second / 8)
			}
			if sent := mails.done.Load(); sent < 225 {
				t.Errorf("only %d of 240 mails have been sent", sent)
			}
		})
	}
}

// Each worker has one spare slot for the reports. If it fetched a second one, that would wait behind the exports.
func TestNoMessageWaitsBehindALaneThatFetchesAhead(t *testing.T) {
	t.Parallel()
	for _, fetches := range []string{inMemory, ourAdapter} {
		bubble.Run(t, fetches, func(t *testing.T) {
			exports := &sharingLane{fetches: ownAdapter, takes: time.Minute}
			reports := &sharingLane{fetches: fetches, takes: time.Minute}
			p := share(t, 4, 10, exports, reports)
			p.fire(exports, 100)
			time.Sleep(7 * time.Second)
			for range 4 {
				p.fire(reports, 1)
				time.Sleep(200 * time.Millisecond)
			}
			time.Sleep(2 * time.Second)
			if n := reports.running.Load(); n != 4 {
				t.Errorf("%d of 4 reports have started", n)
			}
		})
	}
}

func TestNoSlotIsKeptForAPausedLane(t *testing.T) {
	t.Parallel()
	for _, fetches := range waysToFetch {
		bubble.Run(t, fetches, func(t *testing.T) {
			lanes := []*sharingLane{{fetches: fetches, takes: 400 * time.Millisecond}, {fetches: inMemory, takes: time.Second}}
			p := share(t, 1, 1, lanes...)
			if _, err := p.Pause(t.Context(), store.PauseRequest{Lane: lanes[1].name}); err != nil {
				t.Fatal(err)
			}
			p.fire(lanes[0], 50)
			p.fire(lanes[1], 50)
			if used := slotsOf(lanes, 10*time.Second); used[0] < 0.85 {
				t.Errorf("the other lane only uses %.2f of the slot", used[0])
			}
		})
	}
}

func TestALaneWithARateGetsTheSlotsThatItCanUse(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		limit          waybill.Limit
		others, limits float64 // the fewest slots for each
	}{
		"slow rate": {waybill.Limit{Rate: 1, Per: 2 * time.Second}, 8.6, 0.4},
		"no burst":  {waybill.Limit{Rate: 3, Burst: 1}, 5, 2.5},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			lanes := []*sharingLane{
				{fetches: ownAdapter, takes: 400 * time.Millisecond},
				{fetches: inMemory, takes: time.Second, flow: &waybill.Flow{Limit: c.limit}},
			}
			p := share(t, 1, 10, lanes...)
			p.fire(lanes[0], 450)
			p.fire(lanes[1], 100)
			time.Sleep(4 * time.Second)
			if used := slotsOf(lanes, 14*time.Second); used[0] < c.others || used[1] < c.limits {
				t.Errorf("the lanes use %.2f slots, want at least %.1f and %.1f", used, c.others, c.limits)
			}
		})
	}
}

// Without the limit that the manual advises, each new key would get the spare slot.
func TestAConcurrencyKeepsABacklogWithManyKeysToItsPart(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var customers atomic.Int64
		nextCustomer := waybill.KeyOf(func(struct{}) string { return fmt.Sprint(customers.Add(1)) })
		flow := &waybill.Flow{Key: nextCustomer, Limit: waybill.Limit{Concurrency: 5}}
		lanes := []*sharingLane{
			{fetches: ourAdapter, takes: 3 * time.Second, flow: flow},
			{fetches: ourAdapter, takes: 600 * time.Millisecond},
		}
		p := share(t, 1, 10, lanes...)
		for _, l := range lanes {
			p.fire(l, int(150*time.Second/l.takes))
			time.Sleep(4 * time.Second)
		}
		if used := slotsOf(lanes, 6*time.Second); slices.Min(used) < 3.5 {
			t.Errorf("the lanes use %.1f slots, want 4 or more for each", used)
		}
	})
}
