package cli

import (
	"fmt"
	"io"

	"github.com/waybill-go/waybill/cli/internal/fire"
	"github.com/waybill-go/waybill/internal/text/words"
)

// The demo keeps its events in memory.
const (
	maxDemoEvents = 200_000
	maxDemoBytes  = 64 << 20
)

// readEvents returns the envelopes of a file with one JSON object per line.
func readEvents(stdin io.Reader, path string) (events []any, err error) {
	size := 0
	err = readLines(stdin, path, func(line []byte) error {
		size += len(line)
		if size > maxDemoBytes || len(events) == maxDemoEvents {
			return fmt.Errorf("the demo takes at most %s events and %d MiB: use the lines before this one",
				words.Grouped(maxDemoEvents), maxDemoBytes>>20)
		}
		event, err := fire.ParseLine(line)
		if err != nil {
			return err
		}
		events = append(events, event.Envelope())
		return event.Check()
	})
	if err == nil && len(events) == 0 {
		err = fire.NoEvents(path)
	}
	return events, err
}
