package ops_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/soak"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/sqlite"
	"github.com/waybill-go/waybill/worker"
)

// faults stop the first delivery or all of them. cause matches the text that the status must have.
var faults = []struct {
	name, cause string
	inject      func(s *site)
}{
	{"newer event", "version 99", func(s *site) { s.version = 99 }},
	{"no relay", "no relay", func(s *site) { s.relays = 0 }},
	{"no worker", "no worker", func(s *site) { s.workers = 0 }},
	{"queue down", "queue is down", func(s *site) { s.down = true }},
	{"queue paused", "aren't getting", func(s *site) { s.paused = true }},
	{"messages dropped", "aren't getting", func(s *site) { s.drops = true }},
	{"messages rejected", "queue is rejecting|too large", func(s *site) { s.rejects = true }},
	{"claim refused", "No relay is picking them up", func(s *site) { s.refuse("UPDATE", "OLD.status = 'pending'") }},
	{"take refused", "trigger says no|aren't getting", func(s *site) { s.refuse("UPDATE", "NEW.taken_at IS NOT NULL") }},
	{"outcome refused", "trigger says no|without a recorded outcome|never recorded an outcome", func(s *site) { s.refuse("DELETE", "true") }},
	{"receiver fails", "answers 500", func(s *site) { s.answer = errors.New("it answers 500") }},
	{"receiver defers", "deferred", func(s *site) { s.answer = waybill.Defer(time.Hour) }},
	{"worker killed", "without a recorded outcome|never recorded an outcome", func(s *site) { s.killed, s.lease = true, time.Hour }},
}

var faultSeeds = soak.Size(len(faults), soak.Longer(8*len(faults)))

// If a due delivery makes no progress for ten minutes despite free slots, the status names the cause.
func TestStatusUnderRandomFaults(t *testing.T) {
	bubble.Slow(t)
	t.Parallel()
	for seed := range faultSeeds {
		fault := faults[seed%len(faults)]
		t.Run(fmt.Sprint(seed, " ", fault.name), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s, cause := newSite(t, seed), fault.cause
				fault.inject(s)
				if s.random.IntN(4) == 0 {
					second := faults[s.random.IntN(len(faults))]
					second.inject(s)
					cause += "|" + second.cause
				}
				s.open()
				s.fire(s.version)
				if s.killed {
					s.takeAndVanish()
				}
				defer s.start()()
				traffic, hasNamedCause := s.random.IntN(3) > 0, false
				for began := time.Now(); time.Since(began) < 13*time.Minute; s.sleep(40 * time.Second) {
					if traffic {
						s.fire(1)
					}
					if time.Since(began) < 10*time.Minute {
						continue
					}
					report := s.status()
					switch {
					case !report.OK && regexp.MustCompile(cause).MatchString(fmt.Sprint(report.Problems)):
						hasNamedCause = true
					case !report.OK && s.isKnownFailure(report):
						t.Logf("known failure: want %q, got %+v", cause, report.Problems)
					default:
						row, _ := s.store.Deliveries(t.Context(), store.Filter{IDs: []int64{1}})
						t.Fatalf("want %q, got %+v\n%+v", cause, report.Problems, row)
					}
				}
				if !hasNamedCause {
					t.Errorf("the status has never said %q", cause)
				}
			})
		})
	}
}

// isKnownFailure reports whether the status shows a known failure, which occurs when the database refuses to record any
// outcome. While the oldest deliveries are between two runs, the status reports them as isolated instead of stuck, and
// may also blame the slots or the queue. It can't call each queued delivery with lost runs stuck, because that would
// also apply to a slow receiver whose worker was killed twice.
func (s *site) isKnownFailure(report *ops.Report) bool {
	refusesOutcomes := func(trigger string) bool { return strings.Contains(trigger, "BEFORE DELETE") }
	isIsolated := func(p ops.Problem) bool { return p.Kind == "isolated" }
	return s.victims > 1 && slices.ContainsFunc(s.triggers, refusesOutcomes) && slices.ContainsFunc(report.Problems, isIsolated)
}

// Old backlogs and long runs are not stuck.
func TestHealthyBacklogIsNotStuck(t *testing.T) {
	t.Parallel()
	for seed := range faultSeeds / 3 {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := newSite(t, seed)
				s.run, s.lease = []time.Duration{4 * time.Second, 20 * time.Second, 3 * time.Minute, 11 * time.Minute}[seed%4], time.Minute
				s.open()
				for range 2 + int(time.Minute/s.run)*s.slots {
					s.fire(1)
					s.sleep(2 * time.Minute)
				}
				time.Sleep(10 * time.Minute)
				defer s.start()()
				for owed, end := int64(1), time.Now().Add(12*time.Minute); owed > 0 && time.Now().Before(end); {
					time.Sleep(time.Second)
					report := s.status()
					for _, problem := range report.Problems {
						if strings.Contains(problem.Text, "are stuck") {
							t.Fatalf("false alarm: %+v", problem)
						}
					}
					owed = report.Owed
					s.sleep(min(s.run, 30*time.Second))
				}
			})
		})
	}
}

func TestDeliveryShowsWhyItIsNotRun(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, 0)
		s.open()
		s.fire(99)
		defer s.start()()
		time.Sleep(3 * time.Second)
		d, err := ops.Delivery(t.Context(), s.store, 1, false)
		s.must(nil, err)
		if !strings.Contains(d.Text, "workers can't run it") || !strings.Contains(d.Text, "version 99") {
			t.Errorf("the text lacks the reason: %s", d.Text)
		}
	})
}

// site runs real relays and workers. It is also their queue.
type site struct {
	t        *testing.T
	random   *rand.Rand
	store    *sqlite.Store
	messages chan waybill.Message

	relays, workers, slots int
	run, lease             time.Duration

	victims                              int64 // faults hit the deliveries up to this id
	version                              int
	down, paused, drops, rejects, killed bool
	triggers                             []string
	answer                               error
}

func newSite(t *testing.T, seed int) *site {
	r := rand.New(rand.NewPCG(uint64(seed), 0))
	return &site{
		t: t, random: r, messages: make(chan waybill.Message, 10_000), relays: 1 + r.IntN(2), workers: 1 + r.IntN(2), slots: 2 + r.IntN(6),
		run: time.Duration(r.IntN(2000)) * time.Millisecond, lease: time.Duration(30+r.IntN(200)) * time.Second,
		victims: []int64{1, 1, 1000}[r.IntN(3)], version: 1,
	}
}

func (s *site) must(_ any, err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) sleep(most time.Duration) { time.Sleep(time.Duration(s.random.Int64N(int64(most)))) }

func (s *site) refuse(statement, condition string) {
	s.triggers = append(s.triggers, fmt.Sprintf(
		`CREATE TRIGGER fault%d BEFORE %s ON waybill_delivery WHEN OLD.id <= %d AND %s BEGIN SELECT RAISE(ABORT, 'a trigger says no'); END`,
		len(s.triggers), statement, s.victims, condition))
}

type sitePing struct{}

func (s *site) open() {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[sitePing](reg, "ping")
	waybill.On(reg, "crm", func(ctx context.Context, _ sitePing) error {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(s.run):
		}
		if waybill.DeliveryFrom(ctx).ID <= s.victims {
			return s.answer
		}
		return nil
	}, waybill.Options{Lease: s.lease, Timeout: time.Hour})
	s.store = sqlitetest.Memory(s.t, reg)
}

func (s *site) fire(version int) {
	s.must(s.store.FireNow(s.t.Context(), waybill.Event{Name: "ping", Version: version, Payload: []byte(`{}`)}))
}

func (s *site) takeAndVanish() {
	claimed, err := s.store.Claim(s.t.Context(), store.ClaimRequest{Relay: "killed", Receivers: []string{"crm"}, Limit: 1, Lease: time.Minute})
	s.must(nil, err)
	s.must(s.store.Take(s.t.Context(), waybill.TakeRequest{Worker: "killed", Messages: []waybill.Message{claimed[0].Message}}))
}

func (s *site) start() (stop func()) {
	for _, trigger := range s.triggers {
		s.must(s.store.DB().Exec(trigger))
	}
	ctx, cancel := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	run := func(process interface{ Run(context.Context) error }, err error) {
		s.must(nil, err)
		running.Go(func() {
			if err := process.Run(ctx); err != nil {
				s.t.Error(err)
			}
		})
	}
	log := slog.New(slog.DiscardHandler)
	for range s.workers {
		run(worker.New(worker.Config{Store: s.store, Backend: s, Slots: s.slots, Logger: log}))
	}
	for range s.relays {
		run(relay.New(relay.Config{Store: sqlitetest.FewPolls(slowLookups{s.store}, 3*time.Second), Backend: s, Poll: 5 * time.Second, Logger: log}))
	}
	return func() { cancel(); running.Wait() }
}

// slowLookups saves most lookups of a relay with a full window.
type slowLookups struct{ store.Store }

func (s slowLookups) Lookup(ctx context.Context, ids []int64) ([]waybill.Row, error) {
	time.Sleep(2 * time.Second)
	return s.Store.Lookup(ctx, ids)
}

func (s *site) status() *ops.Report {
	report, err := ops.Status(s.t.Context(), s.store, nil)
	s.must(nil, err)
	return report
}

func (s *site) Enqueue(_ context.Context, _ string, messages []waybill.Message) error {
	if s.down {
		return &backend.EnqueueError{Err: errors.New("the queue is down"), NotSent: messages}
	}
	var rejected []backend.Rejection
	for _, message := range messages {
		switch hit := message.DeliveryID <= s.victims; {
		case hit && s.rejects:
			rejected = append(rejected, backend.Rejection{Message: message, Err: errors.New("too large")})
		case !s.paused && !(hit && s.drops):
			s.messages <- message
		}
	}
	if rejected != nil {
		return &backend.EnqueueError{Rejected: rejected}
	}
	return nil
}

func (s *site) Consume(ctx context.Context, _ string, slots int, handle backend.Handler) error {
	var running sync.WaitGroup
	for range slots {
		running.Go(func() {
			for ctx.Err() == nil {
				select {
				case <-ctx.Done():
				case message := <-s.messages:
					_ = handle(ctx, message) // a queue may drop the message
				}
			}
		})
	}
	running.Wait()
	return nil
}
