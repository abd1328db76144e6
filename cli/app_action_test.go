package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/test/bubble"
)

// setupFailed returns a bundle with n events. Their deliveries to crm have the odd ids, and
// have failed. Those to mail have the even ids, and wait for an hour.
func setupFailed(t *testing.T, n int) *testBundle {
	t.Helper()
	b := setup(t, `receivers:
- {key: crm, event: '*', max_attempts: 1, exec: ['false']}
- {key: mail, event: '*', delay: 1h, exec: ['true']}
`)
	b.backend = "local:"
	b.fire(n)
	if got := b.succeeds("relay", "--once").out; got != fmt.Sprintf("failed: %d\n", n) {
		t.Fatalf("relay --once = %q", got)
	}
	return b
}

func TestRetryCommand(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupFailed(t, 5)
		b.session(`$ bridge retry --receiver crm --dry-run
would be retried: 5
$ bridge retry --receiver crm --limit 2 --reason fixed
retried: 2
$ bridge retry --receiver crm --status pending
retried: 0
` + retrySkips + `
`)
		b.succeeds("relay", "--once")
		b.session(`$ bridge retry 1 3 5 --rate 1000/s
retried: 3
$ bridge retry --now --receiver crm
retried: 2
$ bridge retry --error exited --since 1h
retried: 0
` + retrySkips + `
`)
		b.succeeds("relay", "--once")
		b.session(`$ bridge retry --event 1 --error exited
retried: 1
`)
		record := b.succeeds("show", "event", "6", "--show-payload").out
		for _, want := range []string{"waybill.action", `"by": "` + operator() + `"`, `"reason": "fixed"`, `"deliveries": 2`} {
			if !strings.Contains(record, want) {
				t.Errorf("%s is missing in the record of the first retry:\n%s", want, record)
			}
		}
	})
}

func TestCancelCommand(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		setupFailed(t, 5).session(`$ bridge cancel --event 1 --dry-run
would be cancelled: 1
$ bridge cancel --event 1
cancelled: 1
to undo this: bridge retry --undo CANCEL
$ bridge cancel 1 2 4 99
cancelled: 2
to undo this for 1 of the 2: bridge retry --undo CANCEL
bridge: there is no delivery 99: correct the id; by default, events are deleted 30 days after their last delivery has finished
exit status 1
$ bridge cancel 1 2
cancelled: 0
delivery 1: Not delivered to crm: cancelled at 11:47:55 UTC after 1 of 1 attempts: false exited with code 1
delivery 2: Not delivered to mail: cancelled at 11:47:55 UTC after 0 of 20 attempts
$ bridge cancel --all --event order.plcaed
bridge: cancel: no receiver and no new event has the name "order.plcaed": correct it, or search with since for older events; known names: order.placed
exit status 1
$ bridge cancel --all --receiver crm
cancelled: 0
$ bridge cancel --all --limit 2
cancelled: 2
to undo this: bridge retry --undo CANCEL
$ bridge cancel --all
cancelled: 1
to undo this: bridge retry --undo CANCEL
$ bridge cancel --status failed --receiver crm --event 3
cancelled: 1
$ bridge cancel --status failed --receiver crm
cancelled: 3
$ bridge retry --receiver crm
retried: 0
` + retrySkips + `
$ bridge retry --status cancelled --all
retried: 10
`)
	})
}

func TestReplayCommand(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupFailed(t, 5)
		b.receivers = b.file("new.yaml", "receivers:\n- {key: audit, event: '*', exec: ['true']}\n")
		b.session(`$ bridge replay --receiver audit --dry-run
would be replayed: 5
$ bridge replay --receiver audit 1 2
replayed: 2
$ bridge replay --receiver audit --event-name order.placed --since 1h
replayed: 3
$ bridge replay --receiver audit
replayed: 0
$ bridge replay --receiver audit 1 99
bridge: there is no event 99: correct the id; by default, events are deleted 30 days after their last delivery has finished
exit status 1
$ bridge replay --receiver audit 1
replayed: 0
` + replaySkips + `
$ bridge replay --receiver crm
replayed: 0
$ bridge replay --receiver cmr
bridge: replay: receiver "cmr" is not declared in this program: correct the name, add its file with --receivers, or use the program that declares it in Go
exit status 1
`)
	})
}

func TestPruneCommand(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupFailed(t, 5)
		b.session(`$ bridge cancel --all
cancelled: 5
to undo this: bridge retry --undo CANCEL
$ bridge prune
pruned: 0
$ bridge prune --older-than 1us --dry-run
would be pruned: 5
with a failed delivery: 5
events of shop: deleted if they finished before 2060-01-01 00:00 UTC (1µs ago)
events without a service: deleted if they finished before 2060-01-01 00:00 UTC (1µs ago)
an event's own retention also applies, and its deliveries and finished batches go with it
the log of actions stays for at least a year
$ bridge prune --older-than 1us --limit 2
pruned: 2
$ bridge prune --older-than 1us
pruned: 3
`)
	})
}

func TestWrongUsageOfActions(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		for args, want := range map[string]string{
			"retry":                           "name deliveries, or select them with --receiver",
			"retry --now":                     "name deliveries, or select them with --receiver",
			"retry --limit 5":                 "name deliveries, or select them with --receiver",
			"retry --receiver a --limit 0":    "use 1 or more, or omit the flag for all",
			"retry --receiver a --rate fast":  "write it like 20/s or 100/m",
			"retry --receiver a --rate 0/s":   "write it like 20/s or 100/m",
			"retry one":                       `"one" is not an id`,
			"retry --wait":                    "name deliveries, or select them with --receiver",
			"retry --wait 1 2":                "--wait sends one delivery",
			"retry --wait 1 --dry-run":        "--wait sends one delivery",
			"retry --wait 1 --timeout 0s":     "--timeout 0s: use a time above 0",
			"cancel":                          "name deliveries, or use --event or --all",
			"cancel --receiver a":             "name deliveries, or use --event or --all",
			"cancel --all --limit 0":          "use 1 or more, or omit the flag for all",
			"cancel --all --status running":   "add --running to interrupt these runs",
			"cancel --event 1 --event 2":      "use the flag once",
			"retry --receiver a --receiver b": "use the flag once",
			"replay":                          "name the receiver with --receiver",
			"replay --receiver a --limit 0":   "use 1 or more, or omit the flag for all",
			"prune --limit 0":                 "use 1 or more, or omit the flag for all",
			"prune --older-than 0s":           "write a time above 0",
			"prune everything":                `unknown command "everything" for "bridge prune"`,
		} {
			b.fails(2, []string{want, "--help'"}, strings.Fields(args)...)
		}
	})
}

func TestRetryAndWait(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupFailed(t, 1)
		_, stop := b.start("run", "--log-level", "error")
		if got := b.run("retry", "--wait", "1"); got.status != 1 || !strings.HasPrefix(got.out, "delivery 1 to crm: false exited with code 1 in ") {
			t.Errorf("attempt that fails: exit status %d, %q, %s", got.status, got.out, got.err)
		}
		stop()
		b.fails(1, []string{"no attempt of delivery 1 has ended within 10ms. Not delivered to crm yet: "}, "retry", "--wait", "1", "--timeout", "10ms")
		if got := b.succeeds("retry", "2").out; !strings.HasPrefix(got, "retried: 0\ndelivery 2: Not delivered to mail yet: ") {
			t.Errorf("retry of a delivery that has not failed = %q", got)
		}
		if got := b.run("retry", "99"); got.status != 1 || !strings.Contains(got.err, "there is no delivery 99") {
			t.Errorf("retry of an unknown delivery: exit status %d, %s", got.status, got.err)
		}
	})
}

// A retry says that its deliveries wait for a pause, and the end of a pause says what they still wait for.
func TestRetryOfPausedDeliveries(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, "receivers:\n- {key: crm, event: '*', exec: ['false']}\n")
		b.backend = "local:"
		b.fire(2)
		b.succeeds("relay", "--once")
		b.session(`$ bridge retry --receiver crm
retried: 0
` + retrySkips + `
$ bridge pause --receiver crm --reason hangs
receiver crm is paused until it is resumed (by USER at 11:47:55 UTC): hangs
$ bridge retry --now --receiver crm
retried: 2
they will wait, because the receiver is paused by USER: hangs
next: bridge resume --receiver crm
$ bridge resume --receiver crm
receiver crm is resumed
`)
		b.fails(1, []string{"no attempt of delivery 1 has ended within 1ms"}, "retry", "--wait", "--receiver", "crm", "--timeout", "1ms")
		b.succeeds("relay", "--once")
		b.session(`$ bridge resume --receiver crm
receiver crm was not paused
$ bridge retry --now 1 99
retried: 1
bridge: there is no delivery 99: correct the id; by default, events are deleted 30 days after their last delivery has finished
exit status 1
`)
	})
}

func TestACancelSaysHowMuchOfItCanBeUndone(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupFailed(t, 2)
		if got := b.succeeds("cancel", "1", "2", "3"); !strings.Contains(got.err, "to undo this for 1 of the 3: ") {
			t.Errorf("a cancel of one pending and two failed deliveries prints %+v", got)
		}
		if got := b.succeeds("cancel", "4"); !strings.Contains(got.err, "to undo this: ") {
			t.Errorf("a cancel of a pending delivery prints %+v", got)
		}
	})
}
