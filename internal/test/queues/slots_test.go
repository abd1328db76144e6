package queues_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/memstore"
)

// load has receivers with the keys "lane.name", and counts their runs.
type load struct {
	*testing.T
	store *memstore.Store
	log   *logtest.Log

	mu            sync.Mutex
	all           int
	running, done map[string]int
}

// startLoad runs a bridge until the test ends. The test fails if more receivers run than it has slots.
func startLoad(t *testing.T, queue backend.TaskBackend, slots int, keys ...string) *load {
	logger, log := logtest.New()
	l := &load{T: t, log: log, running: map[string]int{}, done: map[string]int{}}
	count := func(key string, running, done int) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.running[key] += running
		l.done[key] += done
		if l.all += running; l.all > slots {
			t.Errorf("%d runs in %d slots", l.all, slots)
		}
	}
	run := func(ctx context.Context, d *waybill.Delivery) error {
		count(d.Receiver, 1, 0)
		defer count(d.Receiver, -1, 1)
		length, err := time.ParseDuration(string(d.Event.Payload) + "ns")
		select {
		case <-time.After(length):
		case <-ctx.Done():
		}
		return err
	}
	reg := waybill.NewRegistry("shop")
	for _, key := range keys {
		lane, _, _ := strings.Cut(key, ".")
		reg.Add(waybill.Receiver{Key: key, Event: key, Run: run, Options: waybill.Options{Lane: lane}})
	}
	for lane := range reg.Lanes() {
		reg.AddLane(lane, waybill.LaneOptions{Queue: fmt.Sprint("slots-", rand.Int64())})
	}
	l.store = memstore.New(t, reg)
	var running sync.WaitGroup
	running.Go(func() {
		if err := bridge.Run(t.Context(), l.store, queue, bridge.Options{Slots: slots, Drain: time.Millisecond, Logger: logger}); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(running.Wait)
	return l
}

// fire creates n deliveries with runs of that length.
func (l *load) fire(key string, n int, length time.Duration) {
	l.Helper()
	event := waybill.Event{Name: key, Payload: fmt.Append(nil, int64(length))}
	if _, err := l.store.FireAll(l.Context(), slices.Repeat([]any{event}, n)...); err != nil {
		l.Fatal(err)
	}
}

func (l *load) counts(key string) (running, done int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.running[key], l.done[key]
}

func (l *load) want(key string, running, done int) {
	l.Helper()
	if r, d := l.counts(key); r != running || d != done {
		l.Errorf("%s has %d running and %d ended runs, want %d and %d", key, r, d, running, done)
	}
}

func keysOf(format string, n int) (keys []string) {
	for i := range n {
		keys = append(keys, fmt.Sprintf(format, i))
	}
	return keys
}

func TestSlowLanesLeaveASlot(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		slots      int
		slow, idle []string
	}{
		"one slow lane":         {10, []string{"export.a"}, nil},
		"two slots":             {2, []string{"export.a"}, nil},
		"two slow lanes":        {10, []string{"export.a", "import.a"}, nil},
		"many slow receivers":   {10, keysOf("export.r%d", 12), nil},
		"more lanes than slots": {4, []string{"export.a"}, keysOf("idle%d.a", 6)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				l := startLoad(t, local.New(), c.slots, slices.Concat(c.slow, c.idle, []string{"mail.a"})...)
				time.Sleep(62 * time.Second)
				for _, key := range c.slow {
					l.fire(key, 20, 45*time.Second)
					time.Sleep(3 * time.Second)
				}
				for i := range 10 {
					l.fire("mail.a", 1, 0)
					time.Sleep(100 * time.Millisecond)
					l.want("mail.a", 0, i+1)
					time.Sleep(7 * time.Second)
				}
			})
		})
	}
}

func TestIdleOnesCostOnlyTheSpareSlots(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		idle  []string
		slots int
	}{
		"none":                  {nil, 10},
		"a receiver":            {[]string{"busy.b"}, 9},
		"receivers":             {keysOf("busy.r%d", 12), 8},
		"a lane":                {[]string{"mail.a"}, 9},
		"more lanes than slots": {keysOf("idle%d.a", 12), 8},
		"lanes and receivers":   {append(keysOf("idle%d.a", 12), "busy.b"), 8},
	} {
		for _, run := range []time.Duration{200 * time.Millisecond, 2 * time.Second, 7 * time.Second} {
			t.Run(fmt.Sprint(name, ", ", run), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					l := startLoad(t, local.New(), 10, append([]string{"busy.a"}, c.idle...)...)
					l.fire("busy.a", 6*c.slots, run)
					time.Sleep(6*run + run/2)
					l.want("busy.a", 0, 6*c.slots)
					l.log.Want(t, 0, "level=WARN")
				})
			})
		}
	}
}

func TestIdleReceiverCostsASmallWorkerNothing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := startLoad(t, local.New(), 2, "busy.a", "busy.b")
		l.fire("busy.a", 12, 2*time.Second)
		time.Sleep(13 * time.Second)
		l.want("busy.a", 0, 12)
	})
}

// The lengths are chosen so that the two lanes' runs never end at the same instant. If they did, the order of goroutines
// could give one lane the other's slot for one run.
func TestBusyLanesShareAllSlotsEqually(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := startLoad(t, local.New(), 10, "export.a", "mail.a")
		l.fire("export.a", 100, 3*time.Second)
		time.Sleep(time.Second)
		l.fire("mail.a", 200, 470*time.Millisecond)
		time.Sleep(3250 * time.Millisecond)
		for range 10 {
			export, _ := l.counts("export.a")
			mail, _ := l.counts("mail.a")
			if export != 5 || mail != 5 {
				t.Errorf("%d and %d runs, want 5 in each lane", export, mail)
			}
			time.Sleep(time.Second)
		}
	})
}

// Quick runs end at the same instant, so the order of goroutines moves their number by up to a fifth. Hence the median.
func TestQuickBacklogGetsHalfBesideLongRuns(t *testing.T) {
	t.Parallel()
	var quick, slow [3]int
	for round := range quick {
		synctest.Test(t, func(t *testing.T) {
			l := startLoad(t, local.New(), 20, "busy.quick", "busy.slow")
			for i := range 600 {
				l.fire("busy.quick", 1, time.Second)
				l.fire("busy.slow", 1, 7*time.Second+time.Duration(i%11)*200*time.Millisecond)
			}
			time.Sleep(50 * time.Second)
			_, quick[round] = l.counts("busy.quick")
			_, slow[round] = l.counts("busy.slow")
		})
	}
	slices.Sort(quick[:])
	if quick[1] < 400 || slices.Min(slow[:]) < 40 {
		t.Errorf("%d quick and %d slow runs in 50s, want at least 400 and 40", quick, slow)
	}
}

func TestRandomLoadsRunEachDeliveryOnce(t *testing.T) {
	t.Parallel()
	for seed := range uint64(20) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				random := rand.New(rand.NewPCG(seed, 0))
				var keys []string
				for i := range 1 + random.IntN(6) {
					keys = append(keys, fmt.Sprintf("lane%d.r%d", random.IntN(4), i))
				}
				l, fired := startLoad(t, local.New(), 1+random.IntN(12), keys...), map[string]int{}
				for range 10 {
					key, n := keys[random.IntN(len(keys))], 1+random.IntN(15)
					l.fire(key, n, time.Millisecond<<random.IntN(15))
					fired[key] += n
					time.Sleep(time.Millisecond << random.IntN(12))
				}
				for began := time.Now(); len(l.store.Rows()) > 0 && time.Since(began) < time.Hour; {
					time.Sleep(time.Second)
				}
				for key, n := range fired {
					l.want(key, 0, n)
				}
				l.log.Want(t, 0, "level=ERROR")
			})
		})
	}
}

// A lane without room can't fetch a message, so only the database shows that it needs a slot.
func TestALaneWithoutRoomGetsTheNextSlot(t *testing.T) {
	t.Parallel()
	for slots, long := range map[int]int{1: 0, 10: 1} {
		synctest.Test(t, func(t *testing.T) {
			l := startLoad(t, local.New(), slots, "export.a", "mail.a")
			l.fire("mail.a", long, time.Minute)
			time.Sleep(time.Second)
			l.fire("export.a", 20*slots, 2*time.Second)
			for i := range 5 {
				time.Sleep(700 * time.Millisecond)
				l.fire("mail.a", 1, 0)
				time.Sleep(3 * time.Second)
				l.want("mail.a", long, i+1)
			}
		})
	}
}
