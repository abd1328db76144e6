package incidents

import (
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/test/loopback"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/sqlite"
)

// Shop is a store with one receiver, in which an incident has happened.
type Shop struct {
	Setup
	URL      string // of the store
	Receiver string
	Lane     string
	Operator store.Store // has the declarations of OperatorRegistry

	t        *testing.T
	incident Incident
	program  store.Store // has the declarations of Registry
	outbox   *waybillasynq.Outbox
	files    []*sqlite.Store // all that have opened the file
	path     string
	server   *stores.Database // replaces the file, unless it is nil
	secret   string           // see BeginOn

	offset        time.Duration // of the clock
	relay, worker store.Process
	running       []*store.Process
	held          []waybill.Message // the claims of runs that do not end
	stock         bool              // the operator's program declares nothing
	schedule      string            // the spec, if the shop declares a schedule
	keyError      error             // of the function of a schedule with keys
	delivered     atomic.Int64
}

const (
	day        = 24 * time.Hour
	slots      = 4
	queueLease = 5 * time.Minute
	eventName  = "order.placed"
)

var quiet = slog.New(slog.DiscardHandler)

// Begin returns a new shop in which the incident has happened.
func (i Incident) Begin(t *testing.T, setup Setup) *Shop {
	t.Helper()
	minute := time.Now().Truncate(time.Minute)
	s := i.beginIn(t, &Shop{}, setup)
	// An incident's past is relative to the present. If a new minute has begun halfway, its tally has an empty one, which
	// changes the rates. The second try starts at the beginning of that minute.
	if i.ownServer == "" && time.Since(minute) >= time.Minute {
		s = i.beginIn(t, &Shop{}, setup)
	}
	return s
}

func (i Incident) beginIn(t *testing.T, s *Shop, setup Setup) *Shop {
	t.Helper()
	s.Setup, s.Receiver, s.t, s.incident, s.stock = setup, setup.Name, t, i, setup.outbox
	if s.server == nil {
		s.path = filepath.Join(t.TempDir(), "waybill.db")
		s.URL = "sqlite:" + s.path
		s.must(os.WriteFile(s.path, s.emptyFile(), 0o600))
	}
	s.program = s.open(s.Registry())
	if setup.outbox {
		s.openOutbox()
	}
	s.Lane = s.program.Info().Registry.Receiver(s.Receiver).Lane
	s.startProcesses()
	i.begin(s)
	s.Operator = s.program
	if s.stock {
		s.Operator = s.open(s.OperatorRegistry())
	}
	if i.ownServer == "" {
		s.at(0)
	}
	s.delivered.Store(0)
	return s
}

var migrated struct {
	sync.Once
	content []byte
}

// emptyFile returns the content of a migrated file, because a copy costs far less than the migrations.
func (s *Shop) emptyFile() []byte {
	migrated.Do(func() {
		st, err := sqlite.Open(s.t.Context(), s.path, waybill.NewRegistry("shop"), sqlite.Options{Logger: quiet})
		s.must(err)
		s.must(st.Close())
		migrated.content, err = os.ReadFile(s.path)
		s.must(err)
	})
	return migrated.content
}

// open opens the store for one more program.
func (s *Shop) open(reg *waybill.Registry) store.Store {
	if s.server != nil {
		return s.server.Open(reg)
	}
	st := sqlitetest.File(s.t, s.path, reg)
	st.SetClockOffset(s.offset)
	s.files = append(s.files, st)
	return st
}

// Registry returns the declarations of the shop's program. An Outbox adds its own.
func (s *Shop) Registry() *waybill.Registry {
	if s.Setup.outbox {
		return waybill.NewRegistry("shop")
	}
	return s.registryWith(s.incident.flow)
}

func (s *Shop) registryWith(flow *waybill.Flow) *waybill.Registry {
	if flow != nil {
		keyed := *flow
		keyed.Key = func(_ *waybill.Registry, event *waybill.Event) (key string, err error) {
			return key, json.Unmarshal(event.Payload, &key)
		}
		flow = &keyed
	}
	reg := waybill.NewRegistry("shop")
	reg.Add(waybill.Receiver{
		Key: s.Name, Event: eventName,
		Options: waybill.Options{Lane: "mail", Lease: time.Hour, Flow: flow, Subscribe: s.incident.subscribe},
		Run:     func(context.Context, *waybill.Delivery) error { s.delivered.Add(1); return nil },
	})
	s.declareSchedule(reg)
	s.must(reg.Err())
	return reg
}

// OperatorRegistry returns the declarations of the commands and the dashboard. The stock program has none.
func (s *Shop) OperatorRegistry() *waybill.Registry {
	if s.stock {
		return waybill.NewRegistry("")
	}
	return s.Registry()
}

// openOutbox needs no Redis, because the Outbox only records tasks.
func (s *Shop) openOutbox() {
	options := waybillasynq.OutboxOptions{Logger: quiet, Lease: time.Hour}
	if flow := s.incident.flow; flow != nil {
		options.Flows = &waybillasynq.Flows{s.Name: *flow}
	}
	redis, server := asynq.RedisClientOpt{Addr: loopback.Closed()}, asynq.Config{Queues: map[string]int{s.Name: 1}}
	outbox, err := waybillasynq.NewOutbox(s.program, redis, server, options)
	s.must(err)
	s.t.Cleanup(func() { outbox.Close() })
	s.outbox, s.Receiver = outbox, stored.AsynqOutbox(s.Name)
}

func (s *Shop) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *Shop) now() time.Time { return time.Now().Add(s.offset) }

// startProcesses gives the shop a healthy relay and worker. It also undoes all changes to them.
func (s *Shop) startProcesses() {
	lanes, receivers := []string{s.Lane}, []string{s.Receiver}
	s.relay = store.Process{
		ID: "host:1:aa", Kind: "relay", Lanes: lanes, Receivers: receivers,
		Queue: &store.QueueState{
			Receivers: receivers, Lease: queueLease.Seconds(), Incoming: !s.Setup.outbox,
		},
	}
	if s.incident.flow != nil {
		s.relay.Queue.Keyed = receivers
	}
	if s.schedule != "" {
		s.relay.Queue.Schedules = map[string]string{s.Schedule: s.schedule}
	}
	s.worker = store.Process{ID: "host:2:bb", Kind: "worker", Lanes: lanes, Receivers: receivers, Slots: slots}
	s.running = []*store.Process{&s.relay, &s.worker}
}

// at sets the clock to a time relative to the present, and writes the rows of the running processes. These have
// started long ago. Their heartbeats are in the future, so that they stay alive on a slow machine.
func (s *Shop) at(offset time.Duration) {
	s.offset = offset
	if s.server != nil {
		s.server.SetClockOffset(offset)
	}
	for _, st := range s.files {
		st.SetClockOffset(offset)
	}
	s.Exec(`DELETE FROM waybill_process WHERE id LIKE 'host:%'`)
	for _, process := range s.running {
		s.must(s.program.Heartbeat(s.t.Context(), *process))
	}
	s.Exec(`UPDATE waybill_process SET started_at = ?, seen_at = ? WHERE id LIKE 'host:%'`,
		time.Now().Add(-10*day), s.now().Add(time.Hour))
}

func (s *Shop) ago(age time.Duration) { s.at(-age) }

// after returns a step that lets time pass.
func after(length time.Duration) func(*Shop) { return func(s *Shop) { s.at(s.offset + length) } }

// redeploy replaces the relay and the worker by healthy ones.
func redeploy(s *Shop) {
	s.startProcesses()
	s.at(s.offset)
}

// Repair does what the advice asks for outside of Waybill, if there is anything.
func (s *Shop) Repair() {
	if s.incident.repair != nil {
		s.incident.repair(s)
	}
}

// Delivered returns how many deliveries have succeeded since the incident.
func (s *Shop) Delivered() int { return int(s.delivered.Load()) }

// Problems returns the problems of the status.
func (s *Shop) Problems() []ops.Problem {
	s.t.Helper()
	report, err := ops.Status(s.t.Context(), s.Operator, nil)
	s.must(err)
	return report.Problems
}

// Problem returns the problem of the incident. It fails the test if the status does not have it.
func (s *Shop) Problem() ops.Problem {
	s.t.Helper()
	problems := s.Problems()
	i := slices.IndexFunc(problems, func(p ops.Problem) bool { return p.Kind == string(s.incident.Kind) })
	if i < 0 {
		s.t.Fatalf("the problem %s is not among %+v", s.incident.Kind, problems)
	}
	return problems[i]
}

// Remaining returns the problems that a remedy should have ended.
func (s *Shop) Remaining() []ops.Problem {
	s.t.Helper()
	return slices.DeleteFunc(s.Problems(), func(p ops.Problem) bool { return p.Kind == string(s.incident.Leaves) })
}
