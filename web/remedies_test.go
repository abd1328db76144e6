package web

import (
	"testing"

	"github.com/waybill-go/waybill/ops"
)

func TestRemediesIgnoreTheCommand(t *testing.T) {
	t.Parallel()
	for want, problem := range map[string]ops.Problem{
		"Send the waiting now": {Kind: "failing", Receiver: "crm", Fix: "bridge retry --receiver crm --now", RetryNow: true},
		"Retry the failed":     {Kind: "failing", Receiver: "retry --now", Fix: "bridge pause --receiver 'retry --now'"},
	} {
		if buttons := remedies(problem, Operate); buttons[len(buttons)-1].Text != want {
			t.Errorf("the buttons for %s are %v, want %q", problem.Fix, buttons, want)
		}
	}
}
