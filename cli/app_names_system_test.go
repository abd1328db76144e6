//go:build system || soak

package cli

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/store"
)

func TestAdviceWorksInAShellForAnyQueueName(t *testing.T) {
	t.Parallel()
	for _, queue := range []string{"-low", "two words", `it's "$HOME"`} {
		b := setupTasks(t, queue, "second")
		key := stored.AsynqOutbox(queue)
		status := b.succeeds("status").out
		if !strings.Contains(status, "retry"+command.ReceiverFlag(key)) || !regexp.MustCompile(`\n  resize +- +0 +0 +0 +1\n`).MatchString(status) {
			t.Errorf("the status lacks the advice or the task type:\n%s", status)
		}
		for _, line := range []string{
			command.Limits(key), command.LimitEachKey(key, 2),
			command.List(store.Filter{Status: waybill.Failed, Receiver: key, Target: queue}).String(),
			command.Action{Verb: command.ToPause, Filter: command.To(key), Reason: "it is down"}.String(),
			command.Resume("asynq-bulk", key).String(), command.RetryNow(key, queue).String(),
			command.Retry(command.To(key)).String(), command.Dismiss(command.To(key)).String(),
		} {
			words, err := exec.Command("sh", "-c", `bridge() { printf '%s\n' "$@"; }; `+line).Output()
			if err != nil {
				t.Fatal(err)
			}
			b.succeeds(strings.Split(strings.TrimSuffix(string(words), "\n"), "\n")...)
		}
	}
}
