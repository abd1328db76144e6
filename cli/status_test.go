package cli

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

var night = time.Date(2026, 12, 17, 6, 41, 36, 0, time.UTC)

// incident is a status with a destination that is down, an operator's pause and a killed relay.
func incident() *ops.Report {
	in, ready := 60.0, 7
	process := func(id, kind string, lanes ...string) ops.Process {
		return ops.Process{Process: store.Process{
			ID: id, Kind: kind, Version: "v0.2.0", Lanes: lanes, Digest: "a41f09", StartedAt: night.Add(-21 * time.Minute), SeenAt: night,
		}}
	}
	relay, worker, killed := process("relay-1:5e0c", "relay", "crm"), process("worker-1:77aa", "worker", "crm", "mail"), process("relay-2:01bd", "relay", "mail")
	worker.Slots, worker.Running = 20, 1
	relay.Digest, relay.Differs = "77c0de", "lacks mail.receipt"
	relay.Queue = &store.QueueState{Down: "connection refused"}
	worker.SeenAt = night.Add(-22 * time.Second)
	killed.Lost, killed.SeenAt = true, night.Add(-2*time.Minute)
	return &ops.Report{
		At: night,
		Problems: []ops.Problem{{
			Kind: "failing", Receiver: "crm.notify", Lane: "crm", Fix: "bridge retry --now --receiver crm.notify",
			Text: "crm.notify has been down since 06:33: 3,452 attempts failed, none succeeded\n500: \x1b[2J\nOnce the destination is back, retry now:",
		}},
		Receivers: []*ops.Receiver{
			{
				Key: "crm.notify", Lane: "crm", Running: 1, Retrying: 121, Failed: 339, Oldest: night.Add(-185 * time.Second),
				Forecast: ops.Forecast{InPerMinute: &in, State: "down"},
			},
			{
				Key: "mail.receipt", Waiting: 5170, Scheduled: 2, Oldest: night.Add(-time.Second), Forecast: ops.Forecast{DonePerMinute: 1.25, DoneIn: 230},
				Pause: &store.Pause{Lane: "mail", Receiver: "mail.receipt", By: "ann@host", Reason: "maintenance", Since: night.Add(-time.Hour)},
			},
		},
		Lanes:     []*ops.Lane{{Name: "crm", Queue: &backend.Depth{Ready: &ready}}, {Name: "mail"}},
		Processes: []ops.Process{relay, worker},
		Lost:      []ops.Process{killed},
		Database:  ops.Database{Database: store.Database{Bytes: 18_300_000}, Growth: 2_600_000},
	}
}

// The status can't count an Outbox's messages, and the empty lane that every program has would suggest that none wait.
func TestStatusOfAnOutboxCountsNoUnusedQueue(t *testing.T) {
	t.Parallel()
	unused := &ops.Lane{Name: "default", Queue: &backend.Depth{Ready: new(0)}}
	report := &ops.Report{Lanes: []*ops.Lane{{Name: "asynq-critical", Receivers: []string{"waybill.asynq.critical"}}, unused}}
	if got := queuesText(report); got != "" {
		t.Errorf("got %q for an unused lane", got)
	}
	unused.Receivers = []string{"crm"}
	if got := queuesText(report); got != "1 queue, 0 messages waiting" {
		t.Errorf("got %q for a lane with a receiver", got)
	}
}

func TestPrintStatus(t *testing.T) {
	t.Parallel()
	const want = `1 PROBLEM  2026-12-17 06:41:36 UTC

1. crm.notify has been down since 06:33: 3,452 attempts failed, none succeeded
   "500: \x1b[2J"
   Once the destination is back, retry now:
      shop retry --now --receiver crm.notify

receiver mail.receipt is paused until it is resumed (by ann@host at 05:41:36 UTC): maintenance

RECEIVER      LANE  WAITING  SCHEDULED  RUNNING  RETRYING  FAILED  IN/MIN  DONE/MIN  OLDEST  DONE IN
crm.notify    crm         0          0        1       121     339      60         0   3 min     down
mail.receipt  -       5,170          2        0         0       0       -       1.2     1 s    3 min

1 relay, 1 worker, 2 different sets of receivers · 20 slots, 1 busy · 1 queue, 7 messages waiting · database 18 MB, growing by 2.6 MB a day
`
	var out strings.Builder
	a := newApp("shop", waybill.NewRegistry("shop"))
	a.root.SetOut(&out)
	if err := a.printStatus(a.root, incident()); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, withoutNamespace(out.String())); diff != "" {
		t.Errorf("status (-want +got):\n%s", diff)
	}
}

func TestPrintProcesses(t *testing.T) {
	t.Parallel()
	const want = `PROCESS   KIND    LANES     SLOTS  BUSY      UP  VERSION  RECEIVERS
relay-1   relay   crm           -     -  21 min   v0.2.0          0  DIFFERS: lacks mail.receipt; QUEUE DOWN: connection refused
worker-1  worker  crm mail     20     1  21 min   v0.2.0          0  no heartbeat for 22 s; if it is killed, its runs only restart once their leases expire
relay-2   relay   mail          -     -       -   v0.2.0          0  ENDED: no heartbeat since 06:39:36, so it was killed or can't write to the database
`
	var out strings.Builder
	printProcesses(&out, incident())
	if diff := cmp.Diff(want, out.String()); diff != "" {
		t.Errorf("processes (-want +got):\n%s", diff)
	}
}

func TestReceiversCommand(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, `receivers:
- {key: crm.notify, event: order.placed, lane: crm, http: 'http://127.0.0.1:9'}
- {key: audit, event: '*', lease: 30s, max_attempts: 3, backoff: {base: 1m}, exec: ['true']}
- {key: once, event: '*', max_attempts: 1, exec: ['true']}
`)
		const want = `RECEIVER    EVENT         LANE     LEASE  TIMEOUT  ATTEMPTS
crm.notify  order.placed  crm      1m20s       5m  20 attempts in 1d15h
audit       *             default    30s      30s  3 attempts in 3m
once        *             default  1m20s       5m  1 attempt
`
		b.store, b.backend = "", "" // they are not needed
		if diff := cmp.Diff(want, b.succeeds("receivers").out); diff != "" {
			t.Errorf("receivers (-want +got):\n%s", diff)
		}
	})
}

// A program that declares its receivers in Go has no file for the command.
func TestReceiversOfRunningProcesses(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, "receivers:\n- {key: crm.notify, event: '*', lane: crm, exec: ['true']}\n- {key: audit, event: '*', exec: ['true']}\n")
		bare := *b
		bare.receivers = ""
		bare.fails(1, []string{"no running relay or worker declares a receiver: start one"}, "receivers")
		_, stop := b.start("relay", "--lane", "crm")
		poll.Until(t, "the heartbeat", func() bool { return bare.run("receivers").status == 0 })
		if diff := cmp.Diff("RECEIVER    LANE\naudit       -\ncrm.notify  crm\n", bare.succeeds("receivers").out); diff != "" {
			t.Errorf("receivers (-want +got):\n%s", diff)
		}
		stops(t, "relay", stop)
	})
}

func TestStatusCheck(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, "receivers:\n- {key: wrong, event: '*', max_attempts: 1, exec: ['false']}\n")
		b.backend = "local:"
		if got := b.succeeds("status", "--check").out; !strings.HasPrefix(got, "OK  ") {
			t.Errorf("status of a new database:\n%s", got)
		}
		b.fire(1)
		b.succeeds("relay", "--once")
		if got := b.run("status", "--check"); got.status != 3 || !strings.HasPrefix(got.out, "1 PROBLEM  ") || got.err != "" {
			t.Errorf("exit status %d, error %q, output:\n%s", got.status, got.err, got.out)
		}
		if got := b.run("status", "--check", "--json"); got.status != 3 || !strings.Contains(got.out, `"ok": false`) {
			t.Errorf("exit status %d, output:\n%s", got.status, got.out)
		}
		b.succeeds("status")
	})
}

// In an outage of the queue, the status must still show everything else.
func TestStatusWithoutQueue(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		for _, queue := range []string{"redis://" + closedPort(t), "river+postgres://ann:secret@" + closedPort(t) + "/app"} {
			b.backend = queue
			if got := b.succeeds("status").out; !strings.Contains(got, "no response from the queue of default: ") || strings.Contains(got, "secret") {
				t.Errorf("status with %s:\n%s", queue, got)
			}
		}
	})
}

func TestStatusWatch(t *testing.T) {
	t.Parallel()
	b := setup(t, oneReceiver)
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithTimeout(t.Context(), watchEvery+time.Second)
		defer stop()
		a := newApp("bridge", b.registry())
		var out output
		a.root.SetOut(&out)
		status := a.execute(ctx, []string{"status", "--watch", "--store", b.store})
		if status != 0 || strings.Count(out.String(), "OK  ") != 2 {
			t.Errorf("exit status %d, want 0 and two statuses:\n%s", status, &out)
		}
	})
}

func TestLimitWarnsOfAnOrderThatRelaysLack(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, orderedReceiver)
		st := b.openSQLite(waybill.NewRegistry("shop"))
		st.SetClockOffset(-3 * time.Second)
		relay := store.Process{ID: "relay", Kind: "relay", Lanes: []string{"default"}, Queue: &store.QueueState{Receivers: []string{"crm"}}}
		if err := st.Heartbeat(t.Context(), relay); err != nil {
			t.Fatal(err)
		}
		b.says(b.succeeds("limit").out, "warning: this program declares an order for crm, but none of the running relays do, so the setting has no effect")
	})
}
