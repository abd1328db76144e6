package bridge_test

import (
	"context"
	"errors"
	"time"

	"github.com/waybill-go/waybill"
)

// trouble is something that goes wrong for a while. When it ends, its cause is gone, so even the bad events succeed.
type trouble struct {
	name  string
	lasts time.Duration
	// wait is how long the receiver's options or the manual let work wait after the end.
	wait time.Duration

	// badEvents are spread over the trouble's time, and all have the first key. Without them, it affects every event.
	badEvents int
	// answer replaces the receiver for each call with an affected event.
	answer func(context.Context) error

	burst       bool // the first key gets as many events at once as the program can clear in the trouble's time
	stopsWorker bool
}

const (
	longestBackoff = pairBackoff * 12 / 10 // with its jitter
	resumeTime     = 10 * time.Second      // after Unavailable, as docs/failures.md promises
	hangingEvents  = 2
)

var troubles = []trouble{
	{name: "failing", lasts: 30 * time.Second, wait: longestBackoff, badEvents: 3, answer: answerError},
	{name: "hanging", lasts: 30 * time.Second, wait: pairTimeout + longestBackoff, badEvents: hangingEvents, answer: answerNever},
	{name: "crashing", lasts: 40 * time.Second, wait: pairLease, badEvents: 1, answer: answerWithCrash},
	{name: "false-outage", lasts: 30 * time.Second, wait: resumeTime, badEvents: 3, answer: answerUnavailable},
	{name: "burst", lasts: 40 * time.Second, burst: true},
	{name: "outage", lasts: 10 * time.Second, wait: resumeTime, answer: answerUnavailable},
	{name: "plain-outage", lasts: 30 * time.Second, wait: longestBackoff, answer: answerError},
	{name: "stop", lasts: pairExpiry + 10*time.Second, stopsWorker: true},
	{name: "restart", lasts: pairExpiry - 10*time.Second, stopsWorker: true},
}

// noTrouble is the control.
var noTrouble = trouble{name: "none"}

func answerError(context.Context) error { return errors.New("500") }

func answerUnavailable(context.Context) error { return waybill.Unavailable(errors.New("503")) }

func answerNever(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

func answerWithCrash(ctx context.Context) error {
	processFrom(ctx).kill()
	return errKilled
}

const (
	// warmUp ends late in the first wave, when the waiting events have used up half of their time before the expiry.
	warmUp = 16 * time.Second
	// leeway is how much longer than in the control an event may take. It covers a few more calls, a poll or a restart.
	leeway = 15 * time.Second
	// noise is the leeway when there is no trouble any more.
	noise = 5 * time.Second
	// watchTime is how long new work is watched after the recovery.
	watchTime = waveEvery
)

func (tr trouble) during() period { return period{warmUp, warmUp + tr.lasts} }

// pairCase is a program with a trouble.
type pairCase struct {
	program
	trouble trouble
}

// afterwards begins when the program has had the time to recover. At half of its capacity, it needs as long to clear a
// backlog as that took to build up.
func (c pairCase) afterwards() period {
	standstill := c.trouble.lasts + c.trouble.wait + c.resizeTime()
	from := warmUp + 2*standstill + leeway
	return period{from, from + watchTime}
}

// spares reports whether a good event doesn't depend on the trouble.
func (c pairCase) spares(e *firedEvent) bool {
	switch {
	case c.trouble.badEvents > 0:
		return !c.ordered || e.key != firstKey
	case c.trouble.burst:
		return e.key != firstKey
	}
	return false
}
