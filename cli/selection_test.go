package cli

import (
	"strings"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/loopback"
	"github.com/waybill-go/waybill/store"
)

// line runs a command line without quotes, and returns all that it prints.
func (b *testBundle) line(line string) string {
	b.t.Helper()
	got := b.succeeds(strings.Fields(strings.TrimPrefix(line, "bridge "))...)
	return got.out + got.err
}

func (b *testBundle) lineSays(line string, parts ...string) {
	b.t.Helper()
	b.says(b.line(line), parts...)
}

func TestCancelPrintsItsExactUndo(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		b.succeeds("fire", "--file", b.file("events.jsonl", strings.Repeat(`{"name": "a", "payload": {}}`+"\n", 1005)))
		cancel := func(selection string) string {
			time.Sleep(time.Second)
			_, undo, _ := strings.Cut(b.line("cancel "+selection), "to undo this: ")
			return strings.TrimSpace(undo)
		}
		cancel("1")
		if undo := cancel("--all --receiver a --dry-run"); undo != "" {
			t.Errorf("a dry run has the undo %s", undo)
		}
		undo := cancel("--all --receiver a") // in two chunks
		b.line("fire a --payload {}")
		cancel("--all --receiver a")
		b.line("retry --status cancelled 2")
		cancel("2")
		b.lineSays(undo, "retried: 1003")
		if got := b.line("list --status cancelled"); strings.Count(got, "cancelled at") != 3 {
			t.Errorf("the other cancels should have left 3:\n%s", got)
		}
		b.fails(1, []string{"nothing to undo"}, strings.Fields(undo)[1:]...)
	})
}

func TestUndoLeavesOutWhatHasRunSince(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, "receivers:\n- {key: ship, event: '*', max_attempts: 1, exec: ['false']}\n")
		b.backend = "local:"
		b.line("fire a --payload {}")
		b.line("fire a --payload {}")
		_, undo, _ := strings.Cut(b.line("cancel --all"), "to undo this: ")
		time.Sleep(time.Second)
		b.line("retry --status cancelled 1")
		b.line("relay --once")
		b.line("cancel --status failed 1")
		b.lineSays(undo, "retried: 1")
		b.lineSays("show 1", "cancelled at")
	})
}

func TestWideSelectionsNeedAll(t *testing.T) {
	t.Parallel()
	b := setup(t, oneReceiver)
	b.line("fire a --payload {}")
	b.line("cancel 1")
	for _, line := range []string{
		"retry --status failed", "retry --status cancelled", "retry --status scheduled", "cancel --status failed",
		"retry --status succeeded --receiver a", "retry --status cancelled --event a", "retry --early", "retry --now",
	} {
		b.fails(2, []string{"--all"}, strings.Fields(line)...)
		b.line(line + " --all --dry-run")
	}
	for _, line := range []string{"--since 1h", "--event 1", "1", "--all"} {
		b.lineSays("retry --dry-run --status cancelled "+line, "would be retried: 1")
	}
}

func TestNumberWithTwoMeaningsIsRefused(t *testing.T) {
	t.Parallel()
	b := setup(t, "")
	b.receivers = ""
	outbox, err := asynq.NewOutbox(b.openSQLite(waybill.NewRegistry("shop")), hibiken.RedisClientOpt{Addr: loopback.Closed()}, hibiken.Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer outbox.Close()
	for _, order := range []string{"2", "1", "3"} {
		if _, err := outbox.EnqueueNow(t.Context(), hibiken.NewTask("ship", nil), hibiken.TaskID(order)); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"show", "cancel", "retry"} {
		b.fails(2, []string{`write "task 1" or "delivery 1"`}, name, "1")
	}
	b.lineSays("show task 1", "delivery 2 of")
	b.lineSays("show delivery 1", "task 2 of")
	b.lineSays("cancel 3", "cancelled: 1") // both meanings are the same task
}

func TestShorterPauseDoesNotEndALongerOne(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, `receivers:
- {key: b, event: tick, exec: ['true']}
- {key: a, event: order, lane: mail, exec: ['true'], flow: {by: customer, ordered: true}}
schedules:
- {name: daily, cron: '0 0 * * *', event: tick}
`)
		for _, subject := range []string{"pause mail", "pause a", "pause a --target acme", "schedules pause daily"} {
			b.line(subject + " --reason first --for 1h")
			b.lineSays(subject+" --reason shorter --for 10m", "first", "it stays")
			b.lineSays(subject+" --reason open", "this replaces an earlier pause", "first")
			b.lineSays(subject+" --reason again", "open", "it stays")
			b.lineSays(subject+" --reason deploy --for 10m --dry-run", "open", "it stays")
			time.Sleep(2 * time.Hour)
			b.lineSays(subject+" --reason mine --for 10m --replace", "this replaces an earlier pause", "open")
			time.Sleep(11 * time.Minute)
			b.lineSays(strings.Replace(subject, "pause", "resume", 1), "was not paused")
		}
	})
}

func TestShorterPauseDoesNotEndTheWaitThatADestinationHasAskedFor(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, "receivers: [{key: crm, event: tick, exec: ['true']}]")
		deferral := store.PauseRequest{Lane: "default", Receiver: "crm", For: time.Hour, Reason: "429", Cause: store.Throttled}
		if _, err := b.openSQLite(waybill.NewRegistry("")).Pause(t.Context(), deferral); err != nil {
			t.Fatal(err)
		}
		b.lineSays("pause crm --reason look --for 2s", "429", "it stays")
		b.lineSays("pause crm --reason open", "this replaces an earlier pause", "429")
	})
}

func TestSearchesSayWhatTheyLeaveOut(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, `receivers:
- {key: a, event: '*', lane: mail, max_attempts: 2, exec: ['false']}
- {key: b, event: '*', lane: mail, exec: ['false']}
`)
		b.backend = "local:"
		b.line("fire a --payload {}")
		b.lineSays("relay --once", "nothing is due in the lane default")
		b.line("relay --once --lane mail")
		time.Sleep(3 * time.Hour)
		b.line("relay --once --lane mail")
		b.lineSays("list --status failed --since 1h", "failed at")
		b.lineSays("retry --dry-run --since 1h", "would be retried: 1")
		time.Sleep(3 * time.Hour)
		_, flag, _ := strings.Cut(b.line("errors --receiver a"), "to see it, use ")
		b.lineSays("errors --receiver a "+flag, "exit")
	})
}

func TestOnlyMigrateAndServicesCreateTables(t *testing.T) {
	t.Parallel()
	b := setup(t, oneReceiver)
	for _, line := range []string{"status", "list", "leftovers", "cancel 1", "fire a --payload {}", "ui --listen 127.0.0.1:0", "status"} {
		b.fails(1, []string{"there are no tables", "bridge --namespace shpo migrate"}, strings.Fields(line+" --namespace shpo")...)
	}
	b.line("relay --once --namespace shop")
	b.line("list --namespace shop")
}
