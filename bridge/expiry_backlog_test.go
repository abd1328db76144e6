package bridge_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/soak"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/store"
)

// distantStore makes requests take simulated time. Without that, a claim for each expired row would look free.
type distantStore struct{ store.Store }

const distance = 10 * time.Millisecond

func (s distantStore) Claim(ctx context.Context, request store.ClaimRequest) ([]store.Claimed, error) {
	time.Sleep(4 * distance) // as many round trips as a claim in turns
	return s.Store.Claim(ctx, request)
}

func (s distantStore) Take(ctx context.Context, request waybill.TakeRequest) ([]*waybill.Delivery, error) {
	time.Sleep(distance)
	return s.Store.Take(ctx, request)
}

func (s distantStore) Ack(ctx context.Context, acks []store.Ack) ([]store.AckResult, error) {
	time.Sleep(distance)
	return s.Store.Ack(ctx, acks)
}

func (s distantStore) Transaction(ctx context.Context, kind string, f func(context.Context, any, store.Store) error) error {
	time.Sleep(2 * distance)
	return s.Store.Transaction(ctx, kind, func(ctx context.Context, tx any, in store.Store) error {
		return f(ctx, tx, distantStore{in})
	})
}

type reading struct{ N int }

// stoppedProgram gets 50 readings a second, which expire after 4 seconds. It starts when half of its backlog has expired.
type stoppedProgram struct {
	options waybill.Options
	many    bool
	joint   bool // its queue is in the store's database
	slots   int
	least   int // successes in the last 4 seconds
}

func TestWorkResumesAfterAStopThatOutlastsTheExpiry(t *testing.T) {
	t.Parallel()
	one := waybill.KeyOf(func(reading) string { return "meter" })
	each := waybill.KeyOf(func(r reading) string { return fmt.Sprint(r.N) })
	flow := func(f waybill.Flow) waybill.Options { return waybill.Options{Flow: &f} }
	ordered, single := waybill.Flow{Key: one, Ordered: true}, waybill.Limit{Concurrency: 1}
	for name, p := range map[string]stoppedProgram{
		"plain":           {slots: 10, least: 190},
		"plain, one slot": {slots: 1, least: 20},
		"many":            {many: true, slots: 10, least: 180},
		"many, ordered":   {many: true, options: flow(ordered), slots: 10, least: 180},
		"ordered":         {options: flow(ordered), slots: 1, least: 20},
		"ordered, joint":  {options: flow(ordered), joint: true, slots: 1, least: 20},
		"subscriber":      {options: waybill.Options{Flow: &ordered, Subscribe: true}, slots: 1, least: 20},
		"rate of a key":   {options: flow(waybill.Flow{Key: one, PerKey: waybill.Limit{Rate: 2, Per: time.Second, Burst: 1}}), slots: 1, least: 6},
		"concurrency":     {options: flow(waybill.Flow{Limit: single}), slots: 1, least: 20},
		"latest":          {options: flow(waybill.Flow{Key: each, Ordered: true, Latest: true, Limit: single}), slots: 1, least: 20},
	} {
		onServers := soak.Size([]string{"many"}, []string{"many", "ordered", "plain, one slot"})
		for _, kind := range stores.Kinds() {
			if kind.Name == "sqlite" || slices.Contains(onServers, name) {
				bubble.Run(t, name+"/"+kind.Name, func(t *testing.T) {
					bubble.Slow(t)
					p.play(newMailer(t, kind.New(t)))
				})
			}
		}
	}
}

func (p stoppedProgram) play(m *mailer) {
	var mu sync.Mutex
	var seen []int
	note := func(_ context.Context, readings []reading) error {
		mu.Lock()
		defer mu.Unlock()
		for _, r := range readings {
			seen = append(seen, r.N)
		}
		return nil
	}
	p.options.ExpiresAfter = 4 * time.Second
	waybill.Declare[reading](m.reg, "reading")
	if p.many {
		waybill.OnMany(m.reg, "meter", note, p.options)
	} else {
		waybill.On(m.reg, "meter", func(ctx context.Context, r reading) error { return note(ctx, []reading{r}) }, p.options)
	}
	m.st = m.db.Open(m.reg)
	fired := 0
	fireFor := func(length time.Duration) (successes int) {
		for end := time.Now().Add(length); time.Now().Before(end); time.Sleep(time.Until(end) % (200 * time.Millisecond)) {
			var events []any
			for range 10 {
				events, fired = append(events, reading{fired}), fired+1
			}
			_, err := m.st.FireAll(m.Context(), events...)
			m.ok(err)
			time.Sleep(time.Microsecond)
		}
		mu.Lock()
		defer mu.Unlock()
		return len(seen)
	}
	log, lines := logtest.New()
	var hooked atomic.Int64
	start := func() (stop func()) {
		var queue backend.TaskBackend = local.New()
		if p.joint {
			queue = jointQueue{newPlainQueue(0)}
		}
		ctx, cancel := context.WithCancel(m.Context())
		var running sync.WaitGroup
		running.Go(func() {
			hooks := relay.Hooks{Expired: func(string, store.Claimed) { hooked.Add(1) }}
			if err := bridge.Run(ctx, distantStore{m.st}, queue, bridge.Options{Slots: p.slots, Logger: log, RelayHooks: hooks}); err != nil {
				m.Error(err)
			}
		})
		return func() { cancel(); running.Wait() }
	}
	stop := start() // a subscriber only gets events once it has run
	time.Sleep(2 * time.Second)
	stop()

	fireFor(8 * time.Second)
	stop = start()
	defer stop()
	fireFor(2 * time.Second)
	if left := m.db.Count("delivery"); left > 250 {
		m.Errorf("2 seconds after the start, %d deliveries are left, although only 200 are in time", left)
	}
	before := fireFor(2 * time.Second)
	successes := fireFor(4*time.Second) - before
	if m.Logf("%d successes", successes); successes < p.least {
		m.Errorf("want at least %d", p.least)
	}
	time.Sleep(6 * time.Second)
	stop()

	if f := p.options.Flow; f != nil && f.Ordered && !f.Latest && !slices.IsSorted(seen) {
		m.Errorf("out of order: %v", seen)
	}
	if expired := int(m.status().Receivers[0].ExpiredLastHour); expired+len(seen) != fired {
		m.Errorf("%d have expired and %d succeeded, of %d", expired, len(seen), fired)
	}
	ofRelay := slices.DeleteFunc(lines.Lines("delivery expired"), func(line string) bool { return !strings.Contains(line, "deliveries=") })
	if n := m.db.Count("history WHERE outcome = 'cancelled' AND taken_at IS NULL"); n != int(hooked.Load()) || len(ofRelay) == 0 || len(ofRelay) > 3 {
		m.Errorf("the relay has cancelled %d, with %d calls of its hook and %d log lines", n, hooked.Load(), len(ofRelay))
	}
}
