package bridge_test

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// siteLog has what the application fired, and what the receiver saw. It has nothing from Waybill's tables.
type siteLog struct {
	events  firedEvents // by their numbers
	calls   []loggedCall
	ofRival []time.Duration // the starts of its runs
}

type firedEvent struct {
	key        string
	bad, seen  bool
	inBurst    bool
	at, doneAt time.Duration // doneAt is zero until the event has succeeded
}

type loggedCall struct {
	period
	jobs      []job
	err       error
	wasKilled bool
}

func (p period) contains(at time.Duration) bool { return p.from <= at && at < p.to }

// firedIn returns the good events of a period.
func (l siteLog) firedIn(p period) firedEvents {
	return l.events.where(func(e *firedEvent) bool { return !e.bad && p.contains(e.at) })
}

// String lists the calls, which is usually enough to understand a failure.
func (l siteLog) String() string {
	var text strings.Builder
	for _, c := range l.calls {
		first := c.jobs[0]
		fmt.Fprintf(&text, "\n%5.1fs to %5.1fs: %3d of %s from event %d, fired at %s", c.from.Seconds(), c.to.Seconds(),
			len(c.jobs), first.Key, first.Number, l.events[first.Number].at.Round(time.Second))
		if slices.ContainsFunc(c.jobs, func(j job) bool { return l.events[j.Number].bad }) {
			text.WriteString(", with a bad one")
		}
		if c.err != nil {
			fmt.Fprintf(&text, ": %.60v", c.err)
		}
	}
	return text.String()
}

type firedEvents []*firedEvent

func (all firedEvents) where(matches func(*firedEvent) bool) firedEvents {
	return slices.DeleteFunc(slices.Clone(all), func(e *firedEvent) bool { return !matches(e) })
}

// slowerThan counts the events that took longer to succeed, or never did.
func (all firedEvents) slowerThan(limit time.Duration) int {
	return len(all.where(func(e *firedEvent) bool { return e.doneAt == 0 || e.doneAt-e.at > limit }))
}

// slowest returns the longest time that an event took to succeed.
func (all firedEvents) slowest() (took time.Duration) {
	for _, e := range all {
		took = max(took, e.doneAt-e.at)
	}
	return took
}

// waitsAfter returns how long each event took to succeed, without counting any time before start.
func (all firedEvents) waitsAfter(start time.Duration) []time.Duration {
	waits := slices.Repeat([]time.Duration{forever}, len(all))
	for i, e := range all {
		if e.doneAt > 0 {
			waits[i] = e.doneAt - max(e.at, start)
		}
	}
	return waits
}

// doneBy counts the events that had succeeded at a time.
func (all firedEvents) doneBy(at time.Duration) int {
	return len(all.where(func(e *firedEvent) bool { return e.doneAt > 0 && e.doneAt <= at }))
}
