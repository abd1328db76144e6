package cli

import (
	"testing"

	"github.com/waybill-go/waybill/internal/test/bubble"
)

func TestReplayReopens(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupFailed(t, 2)
		b.fails(2, []string{"every recorded event"}, "replay", "--all-receivers", "--reopen")
		b.fails(2, []string{"not both"}, "replay", "--all-receivers", "--receiver", "crm")
		b.fails(1, []string{"delivery 1 does not match"}, "retry", "--wait", "1", "--receiver", "mail")
		b.session(`$ bridge replay --all-receivers
replayed: 0
` + replaySkips + `
$ bridge cancel --event 1,2
cancelled: 2
to undo this: bridge retry --undo CANCEL
$ bridge replay 1 --reopen
replayed: 2
added: 0
reopened: 2
`)
		for _, step := range []struct {
			args []string
			want string
		}{
			{[]string{"retry", "--status", "cancelled", "--all"}, "failed: 1\n"},
			{[]string{"retry", "--early", "--receiver", "mail"}, "succeeded: 2\n"},
			{[]string{"replay", "2", "--reopen", "--early", "--receiver", "mail", "--receiver", "mail"}, "succeeded: 1\n"},
		} {
			b.succeeds(step.args...)
			if got := b.succeeds("relay", "--once").out; got != step.want {
				t.Errorf("after %s the relay printed %q, want %q", step.args, got, step.want)
			}
		}
	})
}
