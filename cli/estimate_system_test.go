//go:build system || soak

package cli

import (
	"regexp"
	"strings"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
)

func TestCommandsMarkEstimates(t *testing.T) {
	t.Parallel()
	b := setup(t, oneReceiver)
	sqlitetest.AddBacklog(t, sqlitetest.File(t, strings.TrimPrefix(b.store, "sqlite:"), waybill.NewRegistry("shop")), "a")
	for command, want := range map[string]string{
		"status":         `(?s)mail +~10\d,\d{3} +0 +0 +0 .*~ is an estimate`,
		"status --json":  `"estimated": true`,
		"lanes":          `mail +~10\d{4} `,
		"running":        `a +0 +- +~10\d{4} `,
		"running --json": `"estimated": true`,
	} {
		if out := b.succeeds(strings.Fields(command)...).out; !regexp.MustCompile(want).MatchString(out) {
			t.Errorf("%s does not print %s:\n%s", command, want, out)
		}
	}
}
