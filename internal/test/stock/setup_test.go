// Package stock tests relays without the program's code, together with their workers. It has only tests.
package stock

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/connect/launch"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/worker"
)

type order struct {
	Customer string
	N        int
}

// shop is a service whose API doesn't declare any receivers.
type shop struct {
	*testing.T
	db    *stores.Database
	api   stores.Store
	queue *queue
	log   *slog.Logger
	lines *logtest.Log

	mu   sync.Mutex
	runs map[string][]string // the target and number of each run, by receiver
}

func newShop(t *testing.T, db *stores.Database) *shop {
	s := &shop{T: t, db: db, queue: new(queue), runs: map[string][]string{}}
	s.log, s.lines = logtest.New()
	s.api = db.Open(s.program())
	return s
}

func each(t *testing.T, test func(*shop)) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) { test(newShop(t, db)) }, stores.Options{Shared: true})
}

// onSQLite is for rules that have no SQL of their own.
func onSQLite(t *testing.T, test func(*shop)) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) { test(newShop(t, stores.SQLite(t, stores.Options{Shared: true}))) })
}

type part func(*waybill.Registry)

func (s *shop) program(parts ...part) *waybill.Registry {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[order](reg, "order.placed")
	for _, add := range parts {
		add(reg)
	}
	s.must(reg.Err())
	return reg
}

func (s *shop) receive(ctx context.Context, o order) error {
	d := waybill.DeliveryFrom(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.runs[d.Receiver] = append(s.runs[d.Receiver], fmt.Sprint(d.Target, o.N))
	return nil
}

func (s *shop) on(key string, options waybill.Options) part {
	return func(reg *waybill.Registry) { waybill.On(reg, key, s.receive, options) }
}

var (
	inMail     = waybill.Options{Lane: "mail"}
	byCustomer = waybill.KeyOf(func(o order) string { return o.Customer })
	inOrder    = waybill.Options{Lane: "mail", Flow: &waybill.Flow{Ordered: true, Key: byCustomer}}
)

func (s *shop) withTargets(reg *waybill.Registry) {
	targets := func(context.Context, order) ([]waybill.Target, error) {
		return []waybill.Target{{Name: "a"}, {Name: "b"}}, nil
	}
	waybill.OnEach(reg, "push", targets, func(ctx context.Context, o order, _ string) error { return s.receive(ctx, o) }, inMail)
}

func (s *shop) everyMinute(reg *waybill.Registry) {
	type tick struct{ N int }
	waybill.Declare[tick](reg, "tick")
	waybill.On(reg, "report", func(ctx context.Context, _ tick) error { return s.receive(ctx, order{}) }, inMail)
	waybill.Every(reg, "minutely", "* * * * *", func(time.Time) tick { return tick{} })
}

func (s *shop) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// start gives the process a second to start.
func (s *shop) start(run func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- run(ctx) }()
	stop = sync.OnceFunc(func() {
		cancel()
		if err := <-ended; err != nil {
			s.Error(err)
		}
	})
	s.Cleanup(stop)
	time.Sleep(time.Second)
	return stop
}

func (s *shop) worker(parts ...part) (stop func()) { return s.workerOn(s.db.Open(s.program(parts...))) }

func (s *shop) workerOn(st store.Store) (stop func()) {
	w, err := worker.New(worker.Config{Store: st, Backend: s.queue, Logger: s.log})
	s.must(err)
	return s.start(w.Run)
}

func (s *shop) relayWithCode(parts ...part) (stop func()) {
	r, err := relay.New(relay.Config{Store: s.db.Open(s.program(parts...)), Backend: s.queue, Lane: "mail", Logger: s.log})
	s.must(err)
	return s.start(r.Run)
}

func (s *shop) load(lanes ...string) (*launch.Stock, error) {
	stock := &launch.Stock{Store: s.db.Open(waybill.NewRegistry("shop")), Logger: s.log, Lanes: lanes}
	_, err := stock.Load(s.Context())
	return stock, err
}

func (s *shop) stockRelay(lanes ...string) (stop func()) {
	stock, err := s.load(lanes...)
	s.must(err)
	return s.start(func(ctx context.Context) error {
		return stock.Run(ctx, launch.Process{Store: stock.Store, Queue: s.queue, Logger: s.log}, relay.Config{})
	})
}

func (s *shop) fire(numbers ...int) {
	s.Helper()
	for _, n := range numbers {
		_, err := s.api.FireAll(s.Context(), order{"acme", n})
		s.must(err)
	}
}

func (s *shop) ran(receiver string) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.runs[receiver])
}

func (s *shop) wantRuns(receiver string, want ...string) {
	s.Helper()
	got := s.ran(receiver)
	if receiver != "ledger" { // only that one is ordered
		slices.Sort(got)
	}
	if !slices.Equal(got, want) {
		s.Errorf("%s has run %q, want %q", receiver, got, want)
	}
}

// status is that of an operator without any declarations.
func (s *shop) status() *ops.Report {
	s.Helper()
	report, err := ops.Status(s.Context(), s.db.Open(waybill.NewRegistry("")), nil)
	s.must(err)
	return report
}

func (s *shop) wantProblems(want ...string) *ops.Report {
	s.Helper()
	report := s.status()
	var kinds []string
	for _, problem := range report.Problems {
		kinds = append(kinds, problem.Kind)
	}
	if !slices.Equal(kinds, want) {
		s.Errorf("the status has the problems %+v, want %q", report.Problems, want)
	}
	return report
}

// queue is a plain queue that all processes share.
type queue struct{ byName sync.Map }

func (q *queue) named(name string) chan waybill.Message {
	messages, found := q.byName.Load(name)
	if !found {
		messages, _ = q.byName.LoadOrStore(name, make(chan waybill.Message, 1000))
	}
	return messages.(chan waybill.Message)
}

func (q *queue) Enqueue(_ context.Context, name string, messages []waybill.Message) error {
	for _, message := range messages {
		q.named(name) <- message
	}
	return nil
}

func (q *queue) Consume(ctx context.Context, name string, slots int, handle backend.Handler) error {
	var consumers sync.WaitGroup
	for range slots {
		consumers.Go(func() {
			for ctx.Err() == nil {
				select {
				case <-ctx.Done():
				case message := <-q.named(name):
					_ = handle(ctx, message) // the relay sends it again
				}
			}
		})
	}
	consumers.Wait()
	return nil
}
