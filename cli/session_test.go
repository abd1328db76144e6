package cli

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/google/go-cmp/cmp"
)

// session runs the commands of a console session, and compares what they print. Times,
// lengths of time and the width of columns differ from run to run, so they are replaced.
func (b *testBundle) session(want string) {
	b.t.Helper()
	var got strings.Builder
	for line := range strings.Lines(want) {
		args, isCommand := strings.CutPrefix(line, "$ bridge ")
		if !isCommand {
			continue
		}
		result := b.run(strings.Fields(args)...)
		fmt.Fprintf(&got, "%s%s%s", line, result.out, result.err)
		if result.status != 0 {
			fmt.Fprintf(&got, "exit status %d\n", result.status)
		}
	}
	if diff := cmp.Diff(constant(want), constant(got.String())); diff != "" {
		b.t.Errorf("the session differs (-want +got):\n%s", diff)
	}
}

var (
	anyTime   = regexp.MustCompile(`(\d{4}-\d\d-\d\d )?\d\d:\d\d:\d\d`)
	anyUUID   = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)
	anySpan   = regexp.MustCompile(`\b\d+ (ms|s|min)\b`)
	anyCancel = regexp.MustCompile(`\d{8}T[\d.]+Z`)
	anySpace  = regexp.MustCompile(` {2,}`)
)

func constant(text string) string {
	text = anyTime.ReplaceAllString(text, "TIME")
	text = anyCancel.ReplaceAllString(text, "CANCEL")
	text = anyUUID.ReplaceAllString(text, "UUID")
	text = strings.ReplaceAll(text, operator(), "USER")
	text = anySpan.ReplaceAllString(text, "SPAN")
	return anySpace.ReplaceAllString(text, "  ")
}
