//go:build !linux

package load

import "time"

// timer uses time.Sleep, which macOS and BSD do not round to milliseconds.
type timer struct{}

func newTimer() (*timer, error)         { return &timer{}, nil }
func (*timer) sleepUntil(end time.Time) { time.Sleep(time.Until(end)) }
func (*timer) close()                   {}
