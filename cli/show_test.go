package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode"

	"github.com/google/go-cmp/cmp"
	hibiken "github.com/hibiken/asynq"
	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/sqlite"
)

// setupLook returns a bundle with two events. The deliveries to crm.sync have failed, those
// to mail.receipt have succeeded, and those to audit.log wait.
func setupLook(t *testing.T, complaint string) *testBundle {
	t.Helper()
	b := setup(t, `receivers:
- {key: crm.sync, event: order.placed, max_attempts: 1, exec: [sh, -c, 'printf "`+complaint+`" >&2; exit 3']}
- {key: mail.receipt, event: order.placed, exec: ['true']}
- {key: audit.log, event: order.placed, lane: audit, exec: ['true']}
`)
	b.succeeds("fire", "order.placed", "--payload", `{"id":4711,"customer":{"email":"ann@example.org"}}`, "--header", "request=7")
	b.succeeds("fire", "order.placed", "--payload", `{"id":4712,"customer":{"email":"ben@example.org"}}`)
	b.succeeds("relay", "--once", "--backend", "local:", "--worker-id", "worker-1", "--slots", "1")
	return b
}

func TestLook(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		setupLook(t, "no such customer").session(`$ bridge list --limit 4
DELIVERY  EVENT  NAME          RECEIVER      ATTEMPTS  STATUS (UTC)            ERROR
6         2      order.placed  audit.log     0 of 20   pending since 11:47:55
5         2      order.placed  mail.receipt  1 of 20   succeeded at 11:47:55
4         2      order.placed  crm.sync      1 of 1    failed at 11:47:55      sh exited with code 3 (answer mbnd)
3         1      order.placed  audit.log     0 of 20   pending since 11:47:54
there are more: repeat the command with --after 3
$ bridge list --after 3
DELIVERY  EVENT  NAME          RECEIVER      ATTEMPTS  STATUS (UTC)           ERROR
2         1      order.placed  mail.receipt  1 of 20   succeeded at 11:47:55
1         1      order.placed  crm.sync      1 of 1    failed at 11:47:55     sh exited with code 3 (answer mbnd)
$ bridge list --status failed --receiver crm.sync --event 2
DELIVERY  EVENT  NAME          RECEIVER  ATTEMPTS  STATUS (UTC)        ERROR
4         2      order.placed  crm.sync  1 of 1    failed at 11:47:55  sh exited with code 3 (answer mbnd)
$ bridge list --event order.plcaed
bridge: no receiver and no new event has the name "order.plcaed": correct it, or search with since for older events; known names: order.placed
exit status 1
$ bridge list --event 99
bridge: there is no event 99: correct the id; by default, events are deleted 30 days after their last delivery has finished
exit status 1
$ bridge list --event order.placed --status running
no deliveries
$ bridge errors
RECEIVER  ATTEMPTS  FAILED  FIRST (UTC)  LAST (UTC)  DELIVERY  ERROR
crm.sync         2       2     11:47:55    11:47:55         4  sh exited with code 3 (answer mbnd)
$ bridge running
no worker is running

RECEIVER   RUNNING  LONGEST  WAITING  OLDEST
audit.log        0        -        2  303 ms
$ bridge show delivery 1
Not delivered to crm.sync: failed at 11:47:55 UTC after 1 of 1 attempts: sh exited with code 3 (answer mbnd)
next: bridge retry --wait delivery 1

delivery 1 of event 1 (order.placed), recorded at 2026-12-17 11:47:54 UTC

ATTEMPT  TIME (UTC)           TOOK   WORKER    OUTCOME  ANSWER
1        2026-12-17 11:47:55  11 ms  worker-1  failed   sh exited with code 3 (answer mbnd); exit status 3: [hidden]

An answer can quote the payload, so add --show-payload to read it.
$ bridge show event 1
event 1: order.placed, recorded at 2026-12-17 11:47:54 UTC
correlation id  UUID
header request  [hidden]
payload         50 bytes, see --show-payload

delivery 1: Not delivered to crm.sync: failed at 11:47:55 UTC after 1 of 1 attempts: sh exited with code 3 (answer mbnd)
delivery 2: Delivered to mail.receipt at 11:47:55 UTC, 230 ms after the event, first attempt, exit status 0
delivery 3: Not delivered to audit.log yet: no relay is running for the lane audit
$ bridge show --payload customer.email=ann@example.org --since 1h --show-payload

event 1: order.placed, recorded at 2026-12-17 11:47:54 UTC
correlation id  UUID
header request  7
payload
{
  "id": 4711,
  "customer": {
    "email": "ann@example.org"
  }
}

delivery 1: Not delivered to crm.sync: failed at 11:47:55 UTC after 1 of 1 attempts: sh exited with code 3 (answer mbnd)
delivery 2: Delivered to mail.receipt at 11:47:55 UTC, 230 ms after the event, first attempt, exit status 0
delivery 3: Not delivered to audit.log yet: no relay is running for the lane audit
searched the events since 2026-12-17 10:47:55 UTC for customer.email=ann@example.org: found 1 event
$ bridge show --payload id=5
searched the newest 100,000 events for id=5: found 0 events
$ bridge retry 1 --reason back
retried: 1
$ bridge show delivery 1
Not delivered to crm.sync yet: no relay is running for the lane default
next: bridge relay --lane default

delivery 1 of event 1 (order.placed), recorded at 2026-12-17 11:47:54 UTC

ATTEMPT  TIME (UTC)           TOOK   WORKER    OUTCOME  ANSWER
1        2026-12-17 11:47:55  11 ms  worker-1  failed   sh exited with code 3 (answer mbnd); exit status 3: [hidden]
retry by USER at 2026-12-17 11:47:56 UTC: back

An answer can quote the payload, so add --show-payload to read it.
`)
	})
}

// Names, errors and payloads are untrusted, so they are printed without control characters.
func TestHostileText(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupLook(t, `\033[2J\302\2332J\342\200\256 bad`)
		b.succeeds("fire", "order.placed", "--payload", "{\"id\":\"\u009b2J\u202e\x7f\"}")
		for _, args := range []string{
			"list", "list --json", "errors", "errors --json", "running", "show delivery 1", "show delivery 1 --json",
			"show event 3 --show-payload", "show event 3 --show-payload --json", "show event 1",
		} {
			got := b.succeeds(strings.Fields(args)...)
			if i := strings.IndexFunc(got.out, func(r rune) bool { return !unicode.IsPrint(r) && r != '\n' }); i >= 0 {
				t.Errorf("%s prints %q", args, got.out[i:])
			}
		}
		var event struct{ Payload struct{ ID string } }
		if err := json.Unmarshal([]byte(b.succeeds("show", "event", "3", "--show-payload", "--json").out), &event); err != nil || event.Payload.ID != "\u009b2J\u202e\x7f" {
			t.Errorf("payload in JSON: %q, %v", event.Payload.ID, err)
		}
	})
}

// A payload can be confidential, so no command prints it unless it is asked to.
func TestHeadersAndAnswersAreGuardedLikeThePayload(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupLook(t, "SECRET")
		b.succeeds("fire", "order.placed", "--payload", `{"id":1}`, "--header", "Authorization=TOKEN", "--correlation-id", "req-1")
		for args, secret := range map[string]string{
			"show event 3": "TOKEN", "show --payload id=1": "TOKEN", "show --correlation-id req-1": "TOKEN",
			"show delivery 1": "SECRET", "show event 1 --json": "SECRET", "list --json": "SECRET",
		} {
			for _, flag := range []string{"", " --json", " --show-payload"} {
				if got := b.succeeds(strings.Fields(args + flag)...).out; strings.Contains(got, secret) != (flag == " --show-payload") {
					t.Errorf("%s%s:\n%s", args, flag, got)
				}
			}
		}
		if got := b.succeeds("errors", "--json").out; strings.Contains(got, "SECRET") {
			t.Errorf("the errors are %s", got)
		}
	})
}

func TestPayloadIsHidden(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupLook(t, "no such customer")
		for _, args := range []string{"list", "errors", "running", "show delivery 1", "show event 1", "show --payload id=4711"} {
			for _, format := range []string{"", " --json"} {
				if got := b.succeeds(strings.Fields(args + format)...); strings.Contains(got.out+got.err, "ann@example.org") {
					t.Errorf("%s%s prints the payload:\n%s", args, format, got.out)
				}
			}
		}
		for _, args := range []string{"show event 1 --show-payload", "show delivery 1 --show-payload", "show delivery 1 --show-payload --json", "show --payload customer.email=ann@example.org --show-payload --json"} {
			if got := b.succeeds(strings.Fields(args)...).out; !strings.Contains(got, `"id": 4711`) {
				t.Errorf("%s does not print the payload:\n%s", args, got)
			}
		}
	})
}

// Teams see the ids of their tasks in asynqmon and in logs.
func TestShowTask(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		st, err := sqlite.Open(t.Context(), strings.TrimPrefix(b.store, "sqlite:"), waybill.NewRegistry("shop"))
		if err != nil {
			t.Fatal(err)
		}
		defer st.Close()
		redis := services.NewRedisClient(t, "redis://"+strings.TrimPrefix(b.backend, "bubble://"))
		outbox, err := asynq.NewOutbox(st, redis, hibiken.Config{})
		if err != nil {
			t.Fatal(err)
		}
		defer func() {
			ended, end := context.WithCancel(t.Context())
			end()
			if err := outbox.Run(ended); err != nil { // closes its connections
				t.Error(err)
			}
		}()
		random, err := outbox.EnqueueNow(t.Context(), hibiken.NewTask("email:welcome", nil))
		if err != nil {
			t.Fatal(err)
		}
		for _, id := range []string{`7"<ü>`, `7"<ü>8`} {
			if _, err := outbox.EnqueueNow(t.Context(), hibiken.NewTask("email:welcome", nil), hibiken.TaskID(id)); err != nil {
				t.Fatal(err)
			}
		}
		for id, delivery := range map[string]string{random.ID: "delivery 1 of", `7"<ü>`: "delivery 2 of", `7"<ü>8`: "delivery 3 of"} {
			if got := b.succeeds("show", id).out; !strings.Contains(got, delivery) {
				t.Errorf("task %s: want %s, got\n%s", id, delivery, got)
			}
		}
	})
}

func TestWrongLook(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		for _, test := range []struct {
			status int
			args   string
			want   string
		}{
			{2, "list --limit 0", "--limit and --after must be 1 or more"},
			{2, "list --after 0", "--limit and --after must be 1 or more"},
			{2, "list --status late", "use one of pending, queued, running, succeeded, failed, cancelled"},
			{2, "list --since noon", "write it like 90m, 2d, 06:33 (UTC)"},
			{2, "list --receiver=", "the value is empty"},
			{2, "list --event=", "the value is empty"},
			{1, "list --receiver b", `there is no receiver "b": use one of a`},
			{2, "errors --since 30", "the unit is missing"},
			{2, "show", "write delivery ID, event ID, the id of an Asynq task, or --payload KEY=VALUE"},
			{2, "show event", "write delivery ID, event ID, the id of an Asynq task"},
			{2, "show job 1", "write delivery ID, event ID, the id of an Asynq task"},
			{1, "show 4711", "there is no delivery 4711"},
			{1, "show task 4711", "no Asynq task with the id \"4711\": correct it, or use `bridge show delivery 4711`"},
			{2, "show delivery one", `the id of delivery "one" is not a number`},
			{1, "show delivery 1", "there is no delivery 1: correct the id; by default, events are deleted 30 days"},
			{1, "show event 1", "there is no event 1: correct the id; by default, events are deleted 30 days"},
			{2, "show event 1 --since 1h", "--since and --until need --payload"},
			{2, "show event 1 --payload id=1", "--payload excludes event: remove one"},
			{2, "show --payload 4711", `--payload "4711": write KEY=VALUE, as in id=4711`},
		} {
			b.fails(test.status, []string{test.want}, strings.Fields(test.args)...)
		}
	})
}

func TestRunningText(t *testing.T) {
	t.Parallel()
	at := time.Date(2026, 12, 17, 6, 41, 36, 0, time.UTC)
	ago := func(d time.Duration) time.Time { return at.Add(-d) }
	run := store.Delivery{
		ID: 18012, Receiver: "partner.sync", ClaimedBy: "worker-2:5e0c", TakenAt: ago(29 * time.Second), LeaseEndsAt: ago(-4 * time.Minute),
	}
	lost := run
	lost.ClaimedBy, lost.LeaseEndsAt = "worker-1:77aa", at
	var out strings.Builder
	printSlots(&out, &ops.Slots{
		At: at, Slots: 20, Busy: 1,
		Receivers: []ops.ReceiverSlots{
			{Receiver: "partner.sync", Running: 1, RunningSince: run.TakenAt, Waiting: 293, WaitingSince: ago(10 * time.Minute), Pause: &store.Pause{By: "ann@host", Reason: "hangs"}},
			{
				Receiver: "crm.notify", Waiting: 7, WaitingSince: ago(27 * time.Second),
				Pause: &store.Pause{By: "worker-2:5e0c", Cause: store.SlotsHeld, Reason: "it holds 10 of 20 slots"},
			},
		},
		Runs: []ops.Run{{Delivery: run}, {Delivery: lost, Lost: true}},
	})
	const want = `20 slots, 1 busy

RECEIVER      RUNNING  LONGEST  WAITING  OLDEST
partner.sync        1     29 s      293  10 min  paused by ann@host: hangs
crm.notify          0        -        7    27 s  slots held: it holds 10 of 20 slots

DELIVERY  RECEIVER      WORKER            RUNNING  LEASE
18012     partner.sync  worker-2          29 s     4 min left
18012     partner.sync  worker-1 (ended)  29 s     expired
`
	if diff := cmp.Diff(want, out.String()); diff != "" {
		t.Errorf("running (-want +got):\n%s", diff)
	}
}

func TestShowEventWithManyDeliveries(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, "")
		b.receivers = ""
		b.registry = func() *waybill.Registry {
			reg := waybill.NewRegistry("shop")
			reg.Add(waybill.Receiver{
				Key: "hooks", Event: "order.placed", Options: waybill.Options{MaxAttempts: 1},
				Targets: func(context.Context, *waybill.Event) (targets []waybill.Target, _ error) {
					for i := range 300 {
						targets = append(targets, waybill.Target{Name: fmt.Sprint("shop-", i)})
					}
					return targets, nil
				},
				Run: func(_ context.Context, d *waybill.Delivery) error {
					if d.Target == "shop-0" {
						return fmt.Errorf("no such shop")
					}
					return nil
				},
			})
			return reg
		}
		b.succeeds("fire", "order.placed", "--payload", `{"id":7}`)
		b.succeeds("relay", "--once", "--backend", "local:")
		for _, args := range [][]string{{"show", "event", "1"}, {"show", "--payload", "id=7"}} {
			out := b.succeeds(args...).out
			if !strings.Contains(out, "no such shop") || strings.Count(out, "\ndelivery ") != 300 {
				t.Errorf("%v prints:\n%s", args, out)
			}
		}
	})
}

func TestShowFoldsTheRunsOfAnOutage(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	history := slices.Repeat([]store.Attempt{{Outcome: "deferred", DeferredAs: store.Unavailable}}, 50)
	(&app{root: &cobra.Command{Use: "bridge"}}).printDelivery(&out, &ops.DeliveryDetails{History: history})
	if got := out.String(); strings.Count(got, "unavailable") != 3 || !strings.Contains(got, "48 more runs") {
		t.Errorf("got:\n%s", got)
	}
}

func TestErrorsNameABrokenWorkerOnce(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	cause := ops.Cause{ErrorCount: store.ErrorCount{Receiver: "mail"}, Worker: "web-3"}
	printCauses(&out, []ops.Cause{cause, cause}, "", time.Now())
	if strings.Count(out.String(), "failures of mail were on the worker web-3") != 1 {
		t.Errorf("got:\n%s", &out)
	}
}
