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

	// limitsRate only gives that answer to the calls that exceed the destination's quota.
	limitsRate bool

	burst       time.Duration // the first key gets as many events at once as the program can clear in this time
	stopsWorker bool
}

const (
	longestBackoff = pairBackoff * 12 / 10 // with its jitter
	resumeTime     = 10 * time.Second      // after Unavailable, as docs/failures.md promises
	quotaWindow    = pairBackoff           // a destination that limits its rate renews its quota this often
)

var troubles = []trouble{
	{name: "failing", lasts: 30 * time.Second, wait: longestBackoff, badEvents: 3, answer: answerError},
	{name: "hanging", lasts: 30 * time.Second, wait: pairTimeout + longestBackoff, badEvents: 2, answer: answerNever},
	{name: "crashing", lasts: 40 * time.Second, wait: pairLease, badEvents: 1, answer: answerWithCrash},
	{name: "false-outage", lasts: 30 * time.Second, wait: resumeTime, badEvents: 3, answer: answerUnavailable},
	{name: "burst", lasts: 40 * time.Second, burst: 40 * time.Second},
	{name: "outage", lasts: 10 * time.Second, wait: resumeTime, answer: answerUnavailable},
	{name: "plain-outage", lasts: 30 * time.Second, wait: longestBackoff, answer: answerError},
	{name: "rate-limit", lasts: 90 * time.Second, wait: longestBackoff, limitsRate: true, burst: quotaWindow, answer: answerError},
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

// splitTime is what OnMany gets on top of the leeway, because the error of a whole call doesn't say which event is bad.
// Together they have to be shorter than the trouble, or a key that stands still throughout would pass.
func (c pairCase) splitTime() time.Duration {
	switch name := c.trouble.name; {
	case c.many && c.limit.Rate == 0 && (name == "failing" || name == "false-outage"):
		return 8 * runTime // four halvings of two calls each
	case c.many && name == "plain-outage":
		return 10 * runTime // for the events that were tried alone, and need a call of their own afterwards
	}
	return 0
}

// spares reports whether a good event doesn't depend on the trouble.
func (c pairCase) spares(e *firedEvent) bool {
	switch {
	case c.trouble.badEvents > 0:
		return !c.ordered || e.key != firstKey
	case c.trouble.burst > 0 && !c.trouble.limitsRate:
		return e.key != firstKey
	}
	return false
}
