package cli

import (
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/test/bubble"
)

const pausable = `receivers:
- {key: crm, event: changed, lane: sync, exec: ['true'], flow: {by: customer, ordered: true}}
- {key: mail, event: changed, lane: sync, exec: ['true']}
- {key: sync, event: other, lane: other, exec: ['true']}
schedules:
- {name: report, cron: '@yearly', event: other}
`

func TestPauseAndResumeByName(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, pausable)
		for _, step := range []struct{ command, want string }{
			{"pause mail --dry-run", "receiver mail would be paused"},
			{"resume mail", "receiver mail was not paused"},
			{"pause mail --reason r", "receiver mail is paused until it is resumed"},
			{"resume mail --json", `"changed": true`},
			{"pause sync --reason r", "lane sync is paused"}, // it is also a receiver
			{"resume sync", "lane sync is resumed"},

			{"pause crm --target acme --for 2h --reason moves", "key acme of crm is paused until "},
			{"limit crm --target acme --rate 1/s", "moves\nnext: bridge resume --receiver crm --target acme"},
			{"status", ": moves; 0 deliveries are waiting\nnext: bridge resume --receiver crm --target acme"},
			{"resume crm", "receiver crm was not paused\nkey acme of crm is paused"},
			{"resume --receiver crm --target acme --dry-run", "key acme of crm would be resumed"},
			{"resume --receiver crm --target acme", "key acme of crm is resumed"},
			{"limit crm", "rate 1/s, by "},

			{"schedules pause report --reason stocktaking", "schedule report is paused until it is resumed"},
			{"schedules", "stocktaking\nnext: bridge schedules resume report"},
			{"status", "stocktaking\nnext: bridge schedules resume report"},
			{"schedules resume report --dry-run --json", `"text": "schedule report would be resumed`},
			{"schedules resume report", "schedule report is resumed"},
		} {
			if got := b.succeeds(strings.Fields(step.command)...).out; !strings.Contains(got, step.want) {
				t.Errorf("%s:\n%s\nwant %s", step.command, got, step.want)
			}
		}
	})
}

// The lane default always exists, and Asynq's usual queue has the same name.
func TestPauseOfAQueueWithTheNameOfALane(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const warning = "\nwarning: this does not affect queue default: for that, write --queue default\n"
		b := setupTasks(t, "default", "second")
		b.prints("queue default is paused", "pause", "default", "--reason", "r")
		b.prints("queue default is resumed\n", "resume", "default")

		b.receivers = b.file("mail.yaml", "receivers:\n- {key: mail, event: changed, exec: ['true']}\n")
		b.prints("lane default would be paused"+warning, "pause", "default", "--dry-run")
		b.prints("lane default is paused", "pause", "default", "--reason", "r")

		b.receivers = "" // the lane has only its pause now
		b.prints("queue default is paused", "pause", "default", "--reason", "r")
		b.prints("lane default is resumed"+warning, "resume", "default")
		b.prints("queue default is resumed\n", "resume", "default")

		if got := setupTasks(t, "bulk", "second").succeeds("resume", "default").out; got != "lane default was not paused\n" {
			t.Errorf("without such a queue, resume prints %q", got)
		}
	})
}
