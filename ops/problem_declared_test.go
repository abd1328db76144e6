package ops_test

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/ops"
)

// declaredBundle runs real programs on one store, in simulated time.
type declaredBundle struct {
	*testing.T
	tool *testBundle // declares nothing
	ran  atomic.Int64
}

func withPrograms(t *testing.T, test func(b *declaredBundle)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { test(&declaredBundle{T: t, tool: setupShared(t).program(registry(t))}) })
}

// receiver returns a receiver that counts its runs.
func (b *declaredBundle) receiver(key, event string, options waybill.Options) waybill.Receiver {
	run := func(context.Context, *waybill.Delivery) error { b.ran.Add(1); return nil }
	return waybill.Receiver{Key: key, Event: event, Options: options, Run: run}
}

func declaring(receivers ...waybill.Receiver) *waybill.Registry {
	reg := waybill.NewRegistry("shop")
	for _, receiver := range receivers {
		reg.Add(receiver)
	}
	return reg
}

// runningProgram has relays and a worker.
type runningProgram struct {
	*testBundle
	log  *logtest.Log
	stop func()
}

func (b *declaredBundle) start(reg *waybill.Registry) runningProgram {
	ctx, cancel := context.WithCancel(b.Context())
	logger, log := logtest.New()
	program := b.tool.program(reg)
	var running sync.WaitGroup
	running.Go(func() {
		if err := bridge.Run(ctx, program.Store, local.New(), bridge.Options{Logger: logger, Poll: 5 * time.Second}); err != nil {
			b.Error(err)
		}
	})
	stop := func() { cancel(); running.Wait() }
	b.Cleanup(stop)
	time.Sleep(time.Second)
	return runningProgram{program, log, stop}
}

// want compares the problems, each with the beginning of "kind: text".
func (b *declaredBundle) want(want ...string) {
	b.Helper()
	report, err := ops.Status(b.Context(), b.tool, nil)
	if err != nil {
		b.Fatal(err)
	}
	var got []string
	for i, p := range report.Problems {
		text := p.Kind + ": " + p.Text
		if i < len(want) && strings.HasPrefix(text, want[i]) {
			text = want[i]
		}
		got = append(got, text)
	}
	equal(b, "problems", got, want)
}

// syncBy returns a program with a rate for each value of a field.
func (b *declaredBundle) syncBy(field string) *waybill.Registry {
	key := func(_ *waybill.Registry, event *waybill.Event) (string, error) {
		var fields map[string]string
		err := json.Unmarshal(event.Payload, &fields)
		return fields[field], err
	}
	flow := &waybill.Flow{Key: key, PerKey: waybill.Limit{Rate: 100}}
	return declaring(b.receiver("crm", "order.placed", waybill.Options{Flow: flow}))
}

// order fires events with a key, and waits for the next heartbeat.
func (b *declaredBundle) order(program *testBundle, n int, key string) {
	for range n {
		event := waybill.Event{Name: "order.placed", Payload: fmt.Appendf(nil, `{"key": %q}`, key)}
		if _, err := program.FireAll(b.Context(), event); err != nil {
			b.Fatal(err)
		}
	}
	time.Sleep(21 * time.Second)
}

func TestKeyThatNoEventHas(t *testing.T) {
	withPrograms(t, func(b *declaredBundle) {
		wrong := b.start(b.syncBy("kye"))
		b.order(wrong.testBundle, 9, "acme")
		b.want()
		b.order(wrong.testBundle, 11, "acme")
		wrong.log.Want(b, 1, "WARN", "no event has had a key", "receiver=crm")
		b.want("flow_ignored: the key function of crm never returns a key: 20 deliveries have run")
		wrong.stop()
		b.start(b.syncBy("key"))
		b.want()
		equal(b, "runs", b.ran.Load(), int64(20))
	})
}

func TestSomeEventsMayLackAKey(t *testing.T) {
	withPrograms(t, func(b *declaredBundle) {
		first := b.start(b.syncBy("key"))
		b.order(first.testBundle, 1, "acme")
		b.order(first.testBundle, 10, "")
		first.log.Want(b, 0, "WARN")
		b.want()
		first.stop()
		b.order(b.start(b.syncBy("key")).testBundle, 10, "")
		b.want()
	})
}

func TestReleaseBeforeAKeyStillFires(t *testing.T) {
	withPrograms(t, func(b *declaredBundle) {
		current := b.start(b.syncBy("key"))
		b.order(b.tool.program(declaring(b.receiver("crm", "order.placed", waybill.Options{}))), 10, "acme")
		current.log.Want(b, 0, "WARN")
		b.want()
		equal(b, "runs", b.ran.Load(), int64(10))
	})
}

func (b *declaredBundle) reportWith(key func(at time.Time) string, when waybill.Deletion) *waybill.Registry {
	reg := declaring(b.receiver("mail", "report.due", waybill.Options{}))
	waybill.Every(reg, "report", "@every 10s", func(at time.Time) waybill.Envelope {
		event := waybill.Event{Name: "report.due", Payload: []byte(`{}`)}
		return waybill.Envelope{Event: event, DedupeKey: key(at), Delete: when}
	})
	return reg
}

func oneKey(time.Time) string { return "report" }

func TestScheduleWithOneDedupeKey(t *testing.T) {
	withPrograms(t, func(b *declaredBundle) {
		wrong := b.start(b.reportWith(oneKey, ""))
		time.Sleep(45 * time.Second)
		equal(b, "runs", b.ran.Load(), int64(1))
		wrong.log.Want(b, 1, "WARN", "one dedupe key", "schedule=report")
		b.want("schedule_failing: the schedule report has no effect\nall its events have the same dedupe key")
		schedules, err := ops.Schedules(b.Context(), b.tool)
		if err != nil || schedules[0].State != "failing" || !strings.Contains(schedules[0].Error, "dedupe key") {
			b.Errorf("schedules = %+v, %v: want one that fails because of its key", schedules, err)
		}
		wrong.stop()
		b.start(b.reportWith(time.Time.String, ""))
		time.Sleep(20 * time.Second)
		b.want()
		equal(b, "runs", b.ran.Load(), int64(3))
	})
}

func TestScheduleMayDropTimesOnPurpose(t *testing.T) {
	t.Parallel()
	healthy := func(key func(time.Time) string, when waybill.Deletion) func(*testing.T) {
		return func(t *testing.T) {
			withPrograms(t, func(b *declaredBundle) {
				program := b.start(b.reportWith(key, when))
				time.Sleep(45 * time.Second)
				program.log.Want(b, 0, "WARN")
				b.want()
			})
		}
	}
	t.Run("one in a day", healthy(func(at time.Time) string { return at.Format(time.DateOnly) }, ""))
	t.Run("one until it is deleted", healthy(oneKey, waybill.WhenSettled))
}
