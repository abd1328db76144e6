package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/test/bubble"
)

func TestAGuessAboutAFileIsInTheFirstLine(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		file := func(header, value string, rowsPerMinute int) string {
			text := header + "\n"
			for minute := range 6 {
				text += strings.Repeat(fmt.Sprintf("2026-03-02 09:%02d:00,%s\n", minute, value), rowsPerMinute)
			}
			return text
		}
		// If they arrive together, a slot starts five of these runs within 5 s.
		enqueued, scheduled := file("enqueued_at,run_s", "1", 150), file("scheduled_at,run_s", "1", 150)
		for _, c := range []struct {
			text, flags string
			status      int
			want        string
		}{
			{enqueued, "--slots 1", 5, "you need 30 slots: pass --interval 0"},
			{enqueued, "--slots 10", 6, "you need 30 slots: pass --interval 0"},
			{enqueued, "--slots 30", 0, "--interval 1m"},
			{enqueued, "--slots 10 --interval 0", 5, "Run 3 workers"},
			{enqueued, "--slots 10 --interval 1m", 0, "can't show bursts"},
			{scheduled, "--slots 10", 5, "slots: pass --interval 1m"},
			{scheduled, "--slots 30 --wait 1h", 0, "Run 1 worker"}, // both readings need one slot
			// These runs only overlap with those of the next minute if they are spread.
			{file("scheduled_at,run_s", "59", 10), "--slots 10", 6, "--interval 1m"},
			{file("Time,enqueued", "120", 1), "--slots 10 --run 1s", 0, "--count-unit s"},
			{file("Time,enqueued", "120", 1), "--slots 10 --run 1s --count-unit row", 0, "--interval 0"},
			{file("started_at,run_s", "1", 1), "--slots 10", 0, "--time-column"},
		} {
			args := append([]string{"size", "--check", "--arrivals-from", b.file("jobs.csv", c.text)}, allUsable(c.flags)...)
			if !strings.Contains(c.flags, "--wait") {
				args = append(args, "--wait", "5s")
			}
			got := b.run(args...)
			if first, _, _ := strings.Cut(got.out, "\n"); got.status != c.status || !strings.Contains(first, c.want) {
				t.Errorf("%.20q with %s: got status %d and %q, want %d and %q", c.text, c.flags, got.status, first, c.status, c.want)
			}
		}
	})
}
