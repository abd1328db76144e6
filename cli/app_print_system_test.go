//go:build system || soak

package cli

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/waybill-go/waybill"
)

// The test pastes the command that status prints into a shell. The program has another name.
func TestPrintedCommandsKeepTheKey(t *testing.T) {
	t.Parallel()
	for _, key := range []string{"it's $(echo ran)", `back\slash`, "a && bridge b `bridge c`", "a\u00a0\u202eb $(echo ran)"} {
		b := setup(t, fmt.Sprintf("receivers: [{key: %q, event: e, max_attempts: 1, exec: ['false']}]", key))
		b.backend, b.program = "local:", func(reg *waybill.Registry) *app { return newApp("worker", reg) }
		b.succeeds("fire", "e", "--payload", "{}")
		b.run("relay", "--once")
		lines := strings.Split(b.succeeds("status").out, "\n")
		i := slices.IndexFunc(lines, func(line string) bool { return strings.Contains(line, "worker retry") })
		if i < 0 {
			t.Fatalf("status recommends no retry: %q", lines)
		}
		args := shellCommands(t, lines[i])[0]
		if got := b.succeeds(args[1:]...); !slices.Contains(args, key) || !strings.Contains(got.out, ": 1\n") {
			t.Errorf("%s runs %q: %+v", lines[i], args, got)
		}
	}
}
