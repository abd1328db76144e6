package ops_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// missedBundle is one database, which programs with different receivers open.
type missedBundle struct {
	*testing.T
	db   *stores.Database
	tool store.Store // declares nothing

	checked int64 // the last event that check has seen
}

var shared = stores.Options{Shared: true}

func setupMissed(t *testing.T, db *stores.Database) *missedBundle {
	return &missedBundle{T: t, db: db, tool: db.Open(waybill.NewRegistry("shop"))}
}

func missedOnEachStore(t *testing.T, test func(b *missedBundle)) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) { test(setupMissed(t, db)) }, shared)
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
	reg := waybill.NewRegistry("shop")
	for _, receiver := range receivers {
		reg.Add(receiver)
	}
	b.must(reg.Err())
	return b.db.Open(reg)
}

// check records the new events that the program's receivers have missed, as a relay of 0.14.0 does.
func (b *missedBundle) check(program store.Store) {
	b.Helper()
	for _, r := range program.Info().Registry.Receivers("") {
		b.db.Exec(fmt.Sprintf(`
INSERT INTO #missed (receiver, kind, event_id, event, recorded_at, confirmed)
SELECT '%s', 'missed', id, name, recorded_at, true FROM #event WHERE id > %d AND name LIKE '%s'`,
			r.Key, b.checked, strings.ReplaceAll(r.Event, "*", "%")))
	}
	b.must(b.db.SQL().QueryRow(`SELECT COALESCE(max(id), 0) FROM ` + b.db.Prefix + `event`).Scan(&b.checked))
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
		_, err := fmt.Sscanf(command, "bridge --namespace waybill replay --receiver %s --since %s", &receiver, &text)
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
