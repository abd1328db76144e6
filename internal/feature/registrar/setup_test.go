package registrar_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/advice"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

type placed struct {
	Customer string
	N        int
}

// town is a database that several services share. The quick tests use all three kinds, because each has its own Fire.
type town struct {
	*testing.T
	db   *stores.Database
	tool store.Store // an operator's

	mu   sync.Mutex
	runs map[string][]int // the numbers of the events, by who has run them
}

func inTown(t *testing.T, test func(*town)) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) { test(newTown(t, db)) }, stores.Options{Shared: true, Conns: 8})
}

// inSmallTown only uses SQLite. It is for rules without SQL of their own, whose tests keep processes running for long.
func inSmallTown(t *testing.T, test func(*town)) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) { test(newTown(t, stores.SQLite(t, stores.Options{Shared: true}))) })
}

func newTown(t *testing.T, db *stores.Database) *town {
	return &town{T: t, db: db, tool: db.Open(waybill.NewRegistry("")), runs: map[string][]int{}}
}

func (w *town) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

// program is one binary of a service.
type program struct {
	store.Store
	town *town
	log  *logtest.Log
	stop func()
}

type declaration func(*waybill.Registry)

func (w *town) open(service string, declarations ...declaration) *program {
	reg := waybill.NewRegistry(service)
	waybill.Declare[placed](reg, "order.placed")
	for _, declare := range declarations {
		declare(reg)
	}
	w.must(reg.Err())
	p := &program{town: w}
	w.db.Logger, p.log = logtest.New()
	p.Store = w.db.Open(reg)
	return p
}

// start opens a program, and runs its relays and its worker.
func (w *town) start(service string, declarations ...declaration) *program {
	p := w.open(service, declarations...)
	p.run(w.db.Logger)
	return p
}

func (p *program) run(log *slog.Logger) {
	ctx, cancel := context.WithCancel(p.town.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := bridge.Run(ctx, p.Store, local.New(), bridge.Options{Logger: log}); err != nil {
			p.town.Error(err)
		}
	})
	p.stop = func() { cancel(); running.Wait() }
	p.town.Cleanup(p.stop)
	time.Sleep(time.Second)
}

// receiver counts its runs as those of service/key.
func (w *town) receiver(key string, options ...waybill.Options) declaration {
	return func(reg *waybill.Registry) {
		waybill.On(reg, key, func(_ context.Context, e placed) error {
			w.ran(reg.Service()+"/"+key, e.N)
			return nil
		}, options...)
	}
}

func (w *town) ran(who string, n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.runs[who] = append(w.runs[who], n)
}

var byCustomer = waybill.Options{Flow: &waybill.Flow{Ordered: true, Key: waybill.KeyOf(func(e placed) string { return e.Customer })}}

func (p *program) fire(numbers ...int) {
	p.town.Helper()
	for _, n := range numbers {
		_, err := p.FireAll(p.town.Context(), placed{"acme", n})
		p.town.must(err)
	}
}

func (w *town) insert(n int) {
	w.db.Exec(fmt.Sprintf(`INSERT INTO #incoming (name, payload) VALUES ('order.placed', '{"Customer":"acme","N":%d}')`, n))
}

// takeRuns waits for the work that is due, and returns the runs since the last call.
func (w *town) takeRuns() map[string][]int {
	time.Sleep(5 * time.Second)
	w.mu.Lock()
	defer w.mu.Unlock()
	runs := w.runs
	w.runs = map[string][]int{}
	return runs
}

// wantRuns ignores the order of a receiver's runs.
func (w *town) wantRuns(want string) {
	w.Helper()
	runs := w.takeRuns()
	for _, numbers := range runs {
		slices.Sort(numbers)
	}
	if got := strings.TrimSuffix(strings.TrimPrefix(fmt.Sprint(runs), "map["), "]"); got != want {
		w.Fatalf("the runs are %q, want %q", got, want)
	}
}

// wantProblems takes a part of each problem's kind and text.
func (w *town) wantProblems(want ...string) {
	w.Helper()
	report, err := ops.Status(w.Context(), w.tool, nil)
	w.must(err)
	var got []string
	for _, p := range report.Problems {
		got = append(got, p.Kind+": "+advice.Plain(p.Text))
	}
	if !slices.EqualFunc(got, want, strings.Contains) {
		w.Fatalf("the problems are %q, want %q", got, want)
	}
}

func (w *town) handOver(request ops.HandOverRequest, want int) {
	w.Helper()
	if moved, err := ops.HandOver(w.Context(), w.tool, request, ops.Action{By: "ann"}); err != nil || moved != want {
		w.Fatalf("the hand-over has passed on %d events, want %d: %v", moved, want, err)
	}
	time.Sleep(time.Second)
}

func (w *town) wantCount(rows string, want int) {
	w.Helper()
	if got := w.db.Count(rows); got != want {
		w.Fatalf("%s: %d rows, want %d", rows, got, want)
	}
}
