package cli

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/declare"
	"github.com/waybill-go/waybill/internal/advice/problem"
	"github.com/waybill-go/waybill/internal/engine/flow"
	"github.com/waybill-go/waybill/internal/engine/limit"
	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/internal/stored"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// troubled is a store that reports a given state.
type troubled struct {
	store.Store
	port.Driver
	registry  *waybill.Registry
	now       time.Time
	count     store.Count
	tally     store.Tally
	processes []store.Process
	pauses    []store.Pause
	routes    []store.Route
	database  store.Database

	incoming      port.IncomingState
	subscriptions []port.Subscription
	miss          port.Miss

	flows   []flow.State
	others  []store.Count
	samples []store.Tally
	firedAt time.Time // of one pending delivery; zero for the real rows
}

func (s *troubled) Info() store.Info {
	info := s.Store.Info()
	info.Registry = s.registry
	return info
}

func (s *troubled) Deliveries(ctx context.Context, filter store.Filter) ([]store.Delivery, error) {
	if s.firedAt.IsZero() {
		return s.Store.Deliveries(ctx, filter)
	}
	return []store.Delivery{{DueAt: s.firedAt}}, nil
}

func (s *troubled) Events(ctx context.Context, filter store.EventFilter) ([]*waybill.Event, error) {
	if s.firedAt.IsZero() {
		return s.Store.Events(ctx, filter)
	}
	return []*waybill.Event{{RecordedAt: s.firedAt}}, nil
}

func (s *troubled) Now(context.Context) (time.Time, error) { return s.now, nil }
func (s *troubled) Counts(context.Context) ([]store.Count, error) {
	return append(s.others, s.count), nil
}
func (s *troubled) Processes(context.Context) ([]store.Process, error) { return s.processes, nil }
func (s *troubled) Pauses(context.Context) ([]store.Pause, error)      { return s.pauses, nil }
func (s *troubled) Database(context.Context) (store.Database, error)   { return s.database, nil }

func (s *troubled) Flows(context.Context) ([]flow.State, error) { return s.flows, nil }

func (s *troubled) IncomingState(context.Context) (port.IncomingState, error) { return s.incoming, nil }

func (s *troubled) Subscriptions(context.Context) ([]port.Subscription, error) {
	return s.subscriptions, nil
}

func (s *troubled) MissTables(ctx context.Context) (port.MissTables, error) {
	tables, err := s.Driver.MissTables(ctx)
	if s.miss.Kind == "" {
		return tables, err
	}
	return oneMiss{tables, s.miss}, err
}

type oneMiss struct {
	port.MissTables
	miss port.Miss
}

func (m oneMiss) Receivers(context.Context) ([]string, error) { return []string{m.miss.Receiver}, nil }

func (m oneMiss) Read(context.Context, string, []string, int) ([]port.Miss, error) {
	return []port.Miss{m.miss}, nil
}

func (s *troubled) Routes(context.Context, time.Time, int) ([]store.Route, error) {
	return s.routes, nil
}

func (s *troubled) Tallies(context.Context, time.Time) ([]store.Tally, error) {
	return append(s.samples, s.tally), nil
}

func (s *troubled) TallyHour(context.Context, time.Time) ([]store.Tally, error) {
	return []store.Tally{s.tally}, nil
}

// The test causes each kind of problem, passes its Fix through a shell, and runs the commands.
func TestRecommendedCommands(t *testing.T) {
	t.Parallel()
	const key = "-ann's $crm retry --now"
	b, reg := setup(t, `receivers: [{key: "`+key+`", event: '*', lane: mail, exec: ['true']}]`), waybill.NewRegistry()
	if err := declare.Load(reg, b.receivers); err != nil {
		t.Fatal(err)
	}
	subscriber := *b
	subscriber.receivers = b.file("subscriber.yaml",
		`receivers: [{key: "`+key+`", event: a, subscribe: true, exec: ['true']}]`)
	subscriber.succeeds("relay", "--once", "--all-lanes")
	st, now := b.openSQLite(reg), time.Now()
	old := now.Add(-48 * time.Hour)
	pause := func(receiver, cause string) func(*troubled) {
		return func(s *troubled) {
			s.pauses = []store.Pause{{Lane: "mail", Receiver: receiver, Cause: cause, Since: old}}
		}
	}
	untested := problem.Kinds()
	for _, test := range []struct {
		kind    problem.Kind
		command string
		cause   func(s *troubled)
	}{
		{"no_standby", "psql", func(s *troubled) { s.database.MissingStandby = "db2" }},
		{"row_security", `DROP POLICY "ann's" ON t;`, func(s *troubled) {
			s.database.RowSecurity, s.database.RowSecurityFix = "row-level security", `DROP POLICY "ann's" ON t;`
		}},
		{"queue_down", "status", func(s *troubled) { s.processes[0].Queue.Down = "no answer" }},
		{"no_relay", "run", func(s *troubled) { s.processes = nil }},
		{"no_relay", "relay", func(s *troubled) { s.processes = s.processes[1:] }},
		{"no_relay", "relay", func(s *troubled) { s.processes, s.count.Receiver = s.processes[1:], "of.unknown.lane" }},
		{"no_relay", "subscriptions", func(s *troubled) { s.processes, s.count.Receiver = nil, stored.NoteReceiver(key) }},
		{"unplanned", "list", func(s *troubled) {
			s.processes[0].Queue.Receivers, s.count.Receiver = []string{key}, stored.NoteReceiver(key)
		}},
		{"abandoned", "unsubscribe", func(s *troubled) {
			s.subscriptions = []port.Subscription{{Receiver: key, ServedAt: old}}
		}},
		{"incoming_failed", "incoming", func(s *troubled) { s.incoming.Failed = 1 }},
		{"incoming_late", "processes", func(s *troubled) { s.incoming.Waiting = 1 }},
		{"incoming_late", "relay", func(s *troubled) { s.incoming.Waiting, s.processes = 1, nil }},
		{"incoming_late", "incoming", func(s *troubled) { s.incoming.Waiting, s.processes[0].Queue.Incoming = 1, true }},
		{"no_worker", "worker", func(s *troubled) { s.processes = s.processes[:1] }},
		{"crashing", "processes", func(s *troubled) {
			ended := store.Process{Kind: "worker", StartedAt: now.Add(-time.Minute), SeenAt: now.Add(-time.Minute)}
			s.processes = append(s.processes, ended, ended, ended)
		}},
		{"undeclared", "processes", func(s *troubled) { s.count.Receiver = "removed" }},
		{"failing", "retry", func(s *troubled) { s.count.Retrying, s.tally.Retried = 5, 9 }},
		{"failing", "retry", func(s *troubled) { s.count.Retrying, s.count.Oldest = 5, time.Time{} }},
		{"failing", "pause", func(s *troubled) { s.tally.Failed = 9 }},
		{"slots_held", "running", pause(key, store.SlotsHeld)},
		{"throttled", "resume", pause(key, store.Throttled)},
		{"late", "list", func(*troubled) {}},
		{"late", "running", func(s *troubled) { s.count.OwedSince = now.Add(-6 * time.Minute) }},
		{"late", "worker", func(s *troubled) { s.processes[1].Running = 4 }},
		{"late", "status", func(s *troubled) { s.count.Status = waybill.Queued }},
		{"old_relay", "processes", func(s *troubled) { s.flows = []flow.State{{Receiver: key, Rules: flow.Rules{Keyed: true}}} }},
		{"blocked", "retry", func(s *troubled) {
			s.others = []store.Count{{Receiver: key, Status: waybill.Failed, Rows: 2}}
			s.flows = []flow.State{{Receiver: key, Keys: map[flow.Reason]int64{flow.Failed: 2}, Blocked: make([]flow.Blocked, 2), BlockedRows: 5}}
		}},
		{"limited", "limit", func(s *troubled) {
			s.processes[0].Queue.Flow, s.count.Retrying, s.tally.Succeeded = true, 5, 1
			s.samples = []store.Tally{{Minute: s.tally.Minute}, {Minute: now}}
			s.flows = []flow.State{{Receiver: key, Rules: flow.Rules{Limit: limit.Limit{Rate: 1}}, Wait: flow.Wait{Reason: flow.Rate, Until: now}}}
		}},
		{"flow_ignored", "processes", func(s *troubled) {
			declared := *reg.Receiver(key)
			declared.Flow = &waybill.Flow{Limit: waybill.Limit{Concurrency: 1}}
			s.registry = waybill.NewRegistry()
			s.registry.Add(declared)
			s.processes[0].Queue = &store.QueueState{Flow: true, Receivers: []string{key}}
		}},
		{"clock", "--early", func(s *troubled) {
			s.firedAt = now.Add(time.Hour)
			s.tally.Minute = s.firedAt
			s.count = store.Count{Receiver: key, Status: waybill.Pending, Rows: 1, Later: 1}
		}},
		{"schedule_failing", "schedules", func(s *troubled) {
			s.processes[0].Queue.Schedules = map[string]string{"nightly": "@daily"}
			s.processes[0].Queue.ScheduleErrors = map[string]string{"nightly": "permission denied"}
		}},
		{"foreign_messages", "status", func(s *troubled) { s.processes[1].Queue = &store.QueueState{Foreign: []string{"mail"}} }},
		{"fallback", "status", func(s *troubled) { s.processes[0].Queue.Fallback = "no answer" }},
		{"failed", "retry", func(s *troubled) { s.count.Status, s.count.Newest = waybill.Failed, now }},
		{"missed", "replay", func(s *troubled) { s.routes = []store.Route{{EventID: 99, Event: "a", RecordedAt: now}} }},
		{"missed_pruned", "dismiss", func(s *troubled) { s.miss = port.Miss{Receiver: key, Kind: port.MissedPruned} }},
		{"unordered", "dismiss", func(s *troubled) { s.miss = port.Miss{Receiver: key, Kind: port.Unordered} }},
		{"quiet", "list", func(s *troubled) { s.count, s.tally.Minute, s.tally.Succeeded = store.Count{Receiver: key}, old, 20 }},
		{"lease_too_short", "size", func(s *troubled) { s.tally.Expired = 50 }},
		{"paused", "resume", pause("", "")},
		{"paused", "resume", pause(key, "")},
		{"different_receivers", "processes", func(s *troubled) { s.processes[1].Digest = "other" }},
		{"polling", "processes", func(s *troubled) { s.processes[0].Queue.Polling = "no connection" }},
		{"old_transaction", "status", func(s *troubled) { s.database.OldestTransaction = old }},
		{"old_transaction", "SELECT pg_terminate_backend(4711)", func(s *troubled) {
			s.database = store.Database{OldestTransaction: old, Transaction: "ann, application report, pid 12, pid 4711"}
		}},
	} {
		lanes, receivers := []string{"mail"}, []string{key}
		s := &troubled{
			Store: st, Driver: port.Of(st), registry: reg,
			now: now, tally: store.Tally{Receiver: key, Minute: now.Add(-3 * time.Minute)},
			count: store.Count{Receiver: key, Status: waybill.Pending, Rows: 5, Oldest: old, OwedSince: old},
			processes: []store.Process{
				{Kind: "relay", StartedAt: old, SeenAt: now, Lanes: lanes, Receivers: receivers, Queue: &store.QueueState{}},
				{Kind: "worker", StartedAt: old, SeenAt: now, Lanes: lanes, Receivers: receivers, Slots: 4},
			},
		}
		test.cause(s)
		untested = slices.DeleteFunc(untested, func(kind problem.Kind) bool { return kind == test.kind })
		report, err := ops.Status(t.Context(), s, nil)
		if err != nil {
			t.Fatal(err)
		}
		i := slices.IndexFunc(report.Problems, func(p ops.Problem) bool { return isKind(p, test.kind) })
		if i < 0 {
			t.Fatalf("%s is not among %+v", test.kind, report.Problems)
		}
		found := report.Problems[i]
		retriesNow := false
		commands := shellCommands(t, found.Fix)
		if !slices.Contains(commands[0], test.command) {
			t.Errorf("%s recommends %s, want %s", test.kind, found.Fix, test.command)
		}
		for _, args := range commands {
			if args[0] == "bridge" {
				b.followAdvice(args[1:])
			}
			retriesNow = retriesNow || slices.Contains(args, "--now")
		}
		if found.RetryNow != retriesNow {
			t.Errorf("%s recommends %s, and RetryNow is %t", test.kind, found.Fix, found.RetryNow)
		}
	}
	if len(untested) > 0 {
		t.Errorf("no case causes %v: add one for each row of the table", untested)
	}
}

// followAdvice runs a command. One without an end is stopped after it has checked its arguments.
func (b *testBundle) followAdvice(args []string) {
	b.t.Helper()
	switch {
	case args[0] == "size":
		b.fails(1, []string{"lane mail has too few ended runs"}, args...)
	case slices.Contains([]string{"run", "relay", "worker"}, args[0]) || slices.Contains(args, "--watch"):
		stopped, stop := context.WithCancel(b.t.Context())
		stop()
		if got := b.runIn(stopped, &output{}, "", args...); got.status != 0 && got.err != "bridge: interrupted\n" {
			b.t.Errorf("%v: %+v", args, got)
		}
	default:
		b.succeeds(args...)
	}
}
