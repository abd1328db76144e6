package cli

import (
	"fmt"
	"io"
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
		if size += len(line); size > maxDemoBytes || len(events) == maxDemoEvents {
			return fmt.Errorf("the demo takes at most %s events and %d MiB: use the lines before this one", count(maxDemoEvents), maxDemoBytes>>20)
		}
		event, err := parseEvent(line)
		if err != nil {
			return err
		}
		events = append(events, event.envelope())
		return event.check()
	})
	if err == nil && len(events) == 0 {
		err = noEvents(path)
	}
	return events, err
}
