package together

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/feature/heartbeat"
	"github.com/waybill-go/waybill/internal/test/advice"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// shop is one database.
type shop struct {
	*testing.T
	db     *stores.Database
	tool   store.Store         // declares nothing
	queue  backend.TaskBackend // of all services; nil gives each its own
	logger *slog.Logger
	log    *logtest.Log
	stores []stores.Store

	mu   sync.Mutex
	runs []string
}

var byAnn = ops.Action{By: "ann", Reason: "test"}

var testDatabase = stores.Options{Namespace: "shop", Shared: true, Timeout: time.Minute}

func onEachStore(t *testing.T, test func(*shop)) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) { test(newShop(t, db)) }, testDatabase)
}

func newShop(t *testing.T, db *stores.Database) *shop {
	s := &shop{T: t, db: db}
	s.logger, s.log = logtest.New()
	s.tool = s.open()
	return s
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

// job is the payload of all events. The job "a1" has the key "a".
type job struct{ Name string }

func (j job) key() string { return strings.TrimRight(j.Name, "0123456789") }

func jobOf(event *waybill.Event) (j job) {
	_ = json.Unmarshal(event.Payload, &j) // eventOf has written it
	return j
}

func eventOf(event, name string) waybill.Event {
	return waybill.Event{Name: event, Payload: fmt.Appendf(nil, `{"Name":%q}`, name)}
}

type declaration = func(*waybill.Registry)

type option = func(*waybill.Receiver)

// receiver has its own lane, and records its runs.
func (s *shop) receiver(key, events string, options ...option) declaration {
	r := waybill.Receiver{Key: key, Events: strings.Fields(events), Options: waybill.Options{Lane: key}}
	r.Run = func(_ context.Context, d *waybill.Delivery) error {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.runs = append(s.runs, jobOf(d.Event).Name)
		return nil
	}
	for _, change := range options {
		change(&r)
	}
	return func(reg *waybill.Registry) { reg.Add(r) }
}

func subscribes(r *waybill.Receiver) { r.Subscribe = true }

func inLane(lane string) option { return func(r *waybill.Receiver) { r.Lane = lane } }

func withFlow(flow waybill.Flow) option {
	flow.Key = waybill.KeyOf(job.key)
	return func(r *waybill.Receiver) { r.Flow = &flow }
}

// withTargets gives a job its key as the target. A job without a key has none.
func withTargets(r *waybill.Receiver) {
	r.Targets = func(_ context.Context, e *waybill.Event) ([]waybill.Target, error) {
		if key := jobOf(e).key(); key != "" {
			return []waybill.Target{{Name: key}}, nil
		}
		return nil, nil
	}
}

func (s *shop) open(declared ...declaration) store.Store {
	reg := waybill.NewRegistry("shop")
	for _, declare := range declared {
		declare(reg)
	}
	st := s.db.Open(reg)
	s.stores = append(s.stores, st)
	return st
}

// start runs a service, and returns when its worker and all its relays have a heartbeat.
func (s *shop) start(declared ...declaration) (st store.Store, stop func()) {
	st = s.open(declared...)
	return st, s.serve(st, bridge.Options{Poll: 200 * time.Millisecond})
}

// serve is start for an open store.
func (s *shop) serve(st store.Store, options bridge.Options) (stop func()) {
	queue := s.queue
	options.Logger = s.logger
	if queue == nil {
		queue = local.New()
	}
	before := len(must(s.tool.Processes(s.Context()))(s))
	ctx, cancel := context.WithCancel(s.Context())
	var running sync.WaitGroup
	running.Go(func() {
		err := bridge.Run(ctx, st, queue, options)
		if err != nil && ctx.Err() == nil {
			s.Error(err)
		}
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	s.Cleanup(stop)
	poll.Until(s, "the service runs", func() bool {
		return len(must(s.tool.Processes(s.Context()))(s)) > before+len(st.Info().Registry.Lanes())
	})
	return stop
}

// advance moves the clocks of all programs, and returns when those that ran have a new heartbeat.
func (s *shop) advance(by time.Duration) {
	running := len(s.status().Processes)
	s.db.Advance(by)
	poll.Until(s, "new heartbeats", func() bool {
		time.Sleep(time.Second) // they come every 10 s, and a status is expensive
		return len(s.status().Processes) == running
	})
}

func (s *shop) fire(st store.Store, event string, names ...string) {
	s.Helper()
	for _, name := range names {
		must(st.FireAll(s.Context(), eventOf(event, name)))(s)
	}
}

// insert fires a job with SQL. dueAt and dedupeKey can be nil.
func (s *shop) insert(event, name string, dueAt, dedupeKey any) {
	s.Helper()
	s.db.Exec("INSERT INTO #incoming (name, payload, due_at, dedupe_key) VALUES ($1, $2, $3, $4)",
		event, string(eventOf(event, name).Payload), dueAt, dedupeKey)
}

func (s *shop) wantRuns(want string) {
	s.Helper()
	if got := strings.Join(s.seen(), " "); got != want {
		s.Fatalf("the receiver saw %q, want %q", got, want)
	}
}

func (s *shop) seen() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.runs)
}

// awaitRuns waits until receivers have seen exactly these jobs, in any order, and no run is in progress.
func (s *shop) awaitRuns(names ...string) {
	s.Helper()
	slices.Sort(names)
	poll.Until(s, fmt.Sprint("the runs ", names), func() bool {
		return slices.Equal(slices.Sorted(slices.Values(s.seen())), names) && len(s.deliveries(waybill.Running)) == 0
	})
}

func (s *shop) deliveries(status waybill.Status) []store.Delivery {
	return must(s.tool.Deliveries(s.Context(), store.Filter{Status: status}))(s)
}

// status also asks for the next heartbeats.
func (s *shop) status() *ops.Report {
	for _, st := range s.stores {
		heartbeat.Soon(st)
	}
	return must(ops.Status(s.Context(), s.tool, nil))(s)
}

// problems has a line for each problem.
func (s *shop) problems() (texts string) {
	for _, p := range s.status().Problems {
		texts += fmt.Sprintf("%s: %s $ %s\n", p.Kind, strings.ReplaceAll(p.Text, "\n", "; "), p.Fix)
	}
	return advice.Plain(texts)
}

// wantHealthy also fails after an error in the log.
func (s *shop) wantHealthy() {
	s.Helper()
	if problems := s.problems(); problems != "" {
		s.Errorf("the status has problems:\n%s", problems)
	}
	s.log.Want(s.T, 0, "level=ERROR")
}

func (s *shop) wantProblem(parts ...string) {
	s.Helper()
	problems := s.problems()
	if strings.Count(problems, "\n") != 1 || slices.ContainsFunc(parts, func(p string) bool { return !strings.Contains(problems, p) }) {
		s.Errorf("want one problem with %q, got:\n%s", parts, problems)
	}
}
