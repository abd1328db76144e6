package ops_test

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/missed"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
)

// missedBundle is one database, which programs with different receivers open.
type missedBundle struct {
	*testing.T
	open func(*waybill.Registry) store.Store
	tool store.Store // declares nothing
	url  string      // of PostgreSQL
	pool *pgxpool.Pool
}

func setupMissedSQLite(t *testing.T) *missedBundle {
	path := filepath.Join(t.TempDir(), "waybill.db")
	b := &missedBundle{T: t, open: func(reg *waybill.Registry) store.Store { return sqlitetest.File(t, path, reg) }}
	b.tool = b.program()
	return b
}

func setupMissedPostgres(t *testing.T) *missedBundle {
	b := &missedBundle{T: t, url: services.Migrated(t)}
	b.connect(b.url)
	b.tool = b.program()
	return b
}

// connect sets the role of later programs.
func (b *missedBundle) connect(url string) {
	pool := services.Pool(b, url)
	b.pool = pool
	b.open = func(reg *waybill.Registry) store.Store {
		st, err := postgres.New(pool, reg)
		b.must(err)
		return st
	}
}

func missedOnBoth(t *testing.T, test func(b *missedBundle)) {
	t.Parallel()
	bubble.Run(t, "SQLite", func(t *testing.T) { test(setupMissedSQLite(t)) })
	bubble.Run(t, "PostgreSQL", func(t *testing.T) { test(setupMissedPostgres(t)) })
}

func (b *missedBundle) must(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func receiverOf(key string, events ...string) waybill.Receiver {
	return waybill.Receiver{Key: key, Events: events, Run: func(context.Context, *waybill.Delivery) error { return nil }}
}

var crmOfOrders, mailOfOrders = receiverOf("crm", "order.*"), receiverOf("mail", "order.placed")

func (b *missedBundle) program(receivers ...waybill.Receiver) store.Store {
	reg := waybill.NewRegistry()
	for _, receiver := range receivers {
		reg.Add(receiver)
	}
	b.must(reg.Err())
	return b.open(reg)
}

// check does what a relay of the program does after its start.
func (b *missedBundle) check(program store.Store) {
	b.Helper()
	b.relay(program)()
}

// relay returns a function for each pass of one relay.
func (b *missedBundle) relay(program store.Store) (pass func()) {
	logger, log := logtest.New()
	checker := missed.New(program, logger)
	return func() {
		b.Helper()
		checker.Once(b.Context())
		log.Want(b, 0, "WARN")
	}
}

// started returns a program with a relay that has run.
func (b *missedBundle) started(receivers ...waybill.Receiver) store.Store {
	b.Helper()
	program := b.program(receivers...)
	b.check(program)
	return program
}

func (b *missedBundle) fire(program store.Store, name string, n int) []int64 {
	b.Helper()
	bubble.Tick()
	defer bubble.Tick()
	ids, err := program.FireAll(b.Context(), slices.Repeat([]any{waybill.Event{Name: name, Payload: []byte(`{}`)}}, n)...)
	b.must(err)
	return ids
}

// want compares the problems about missed events, each as kind, receiver and number.
func (b *missedBundle) want(want ...string) (problems []ops.Problem) {
	b.Helper()
	report, err := ops.Status(b.Context(), b.tool, nil)
	b.must(err)
	var got []string
	for _, p := range report.Problems {
		if strings.HasPrefix(p.Kind, "missed") || p.Kind == "unordered" {
			got = append(got, fmt.Sprint(p.Kind, " ", p.Receiver, " ", p.Deliveries))
			problems = append(problems, p)
		}
	}
	if !slices.Equal(got, want) {
		b.Fatalf("the problems are %q, want %q", got, want)
	}
	return problems
}

// follow runs the replays that a problem advises, and returns the number of their deliveries.
func (b *missedBundle) follow(program store.Store, problem ops.Problem) (created int) {
	b.Helper()
	for command := range strings.SplitSeq(problem.Fix, " && ") {
		var receiver, text string
		_, err := fmt.Sscanf(command, "bridge replay --receiver %s --since %s", &receiver, &text)
		b.must(err)
		since, err := time.Parse(time.RFC3339, text)
		b.must(err)
		n, err := ops.Replay(b.Context(), program, receiver, store.EventFilter{Since: since}, byAnn)
		b.must(err)
		created += n
	}
	return created
}

func (b *missedBundle) dismiss(kind, receiver string, action ops.Action, want int) {
	b.Helper()
	n, err := ops.Dismiss(b.Context(), b.tool, kind, receiver, action)
	b.must(err)
	equal(b, "dismissed events", n, want)
}

func (b *missedBundle) pruneAll() {
	b.Helper()
	bubble.Tick()
	_, err := ops.Prune(b.Context(), b.tool, time.Microsecond, 0, byAnn)
	b.must(err)
}
