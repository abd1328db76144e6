package ops

import (
	"fmt"
	"time"

	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
)

// Clock is plumbing for the commands and the dashboard. It formats a time for people, with the date unless that is
// today.
func Clock(at, now time.Time) string { return phrase.Clock(at, now) }

// Span is plumbing for the commands and the dashboard. It formats a duration for people, as in "232 ms" or "3 days".
func Span(d time.Duration) string { return phrase.Span(d) }

// Bytes is plumbing for the commands and the dashboard. It formats a number of bytes for people, as in "4.2 MB".
func Bytes(n int64) string {
	value, units := float64(n), []string{"B", "kB", "MB", "GB", "TB"}
	for value >= 1000 && len(units) > 1 {
		value, units = value/1000, units[1:]
	}
	if value < 10 && units[0] != "B" {
		return fmt.Sprintf("%.1f %s", value, units[0])
	}
	return fmt.Sprintf("%.0f %s", value, units[0])
}

// Brief is plumbing for the commands and the dashboard. It returns the beginning of a text as one line.
func Brief(text string) string { return phrase.Brief(text) }

// ProcessName is plumbing for the commands and the dashboard. It returns the id of a process without its random
// part.
func ProcessName(id string) string { return phrase.ProcessName(id) }

// UnknownLane is plumbing for the commands and the dashboard. It returns the error for a lane that is not declared.
func UnknownLane(lane string, known []string) error { return typed(read.UnknownLane(lane, known)) }
