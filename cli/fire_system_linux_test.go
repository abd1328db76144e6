//go:build system || soak

package cli

import (
	"regexp"
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/test/poll"
)

func TestFireShowsProgress(t *testing.T) {
	t.Parallel()
	b, tty := setup(t, twoReceivers), newTerminal(t)
	got := b.runOn(t.Context(), tty, nil, "fire", "--file", b.file("events.jsonl", strings.Repeat(placedLine, 625)))
	if got.out != "fired 625 events, 1250 deliveries\n" {
		t.Errorf("fire = %+v", got)
	}
	want := regexp.MustCompile(`^\revents checked: 500\r.* \r\revents written: 500 of 625 \(80 %\)\r.* \r$`)
	poll.Until(t, "the progress, and an empty line after it", func() bool { return want.MatchString(tty.screen.String()) })
}
