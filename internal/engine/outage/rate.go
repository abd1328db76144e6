package outage

import (
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/feature/deferral"
	"github.com/waybill-go/waybill/internal/flow/flowrows"
)

// Probes spend their receiver's rate like any other run. At a low rate, those of one dead tenant would use all of it,
// so a worker's probes get an eighth. But with that alone, it can take a minute to notice that an outage is over. So
// they may also use whatever the rate has left, until they have shown that only a part of the destination is down. That
// takes a delivery that still fails after another one has succeeded. A recent success on its own proves nothing,
// because there is one just before every outage and just after it.

// refillWithin limits what probes take from a burst to what the rate restores in this time. The burst of an hourly or
// daily quota would otherwise be gone within minutes, and healthy deliveries would wait for hours.
const refillWithin = 30 * time.Second

// spareRuns returns how many probes a rate allows beyond their eighth.
func spareRuns(rate flowrows.Rate) int {
	reserved := max(0, rate.Burst-max(1, int(rate.PerSecond*refillWithin.Seconds())))
	return max(0, rate.Free-reserved)
}

// rateShare decides how much of a rate the probes of one worker use. Its methods need the watcher's lock.
type rateShare struct {
	rate   float64   // per second; 0 is no limit
	usedAt time.Time // when a round last used the eighth

	answeredAt  time.Time // when a run last succeeded or snoozed
	answerBegan time.Time // the latest start of such a run, by the database's clock
	partlyDown  bool      // until a parked delivery gets an answer

	newFailure bool // a delivery has begun to fail since the last answer
	seemsBack  bool // an answer has followed such a failure, and no probe has checked that yet
}

// gap returns the time between two rounds that only use the eighth.
func (s *rateShare) gap() time.Duration {
	if s.rate == 0 {
		return probeEvery
	}
	return max(probeEvery, time.Duration(min(8*(probes+1)/s.rate, longestPark.Seconds())*float64(time.Second)))
}

// isScarce reports whether healthy deliveries need the rate that further probes would use.
func (s *rateShare) isScarce() bool {
	return s.gap() > probeEvery && s.partlyDown && time.Since(s.answeredAt) <= s.gap()
}

func (s *rateShare) noteAnswer(d *waybill.Delivery) {
	s.answeredAt, s.answerBegan = time.Now(), clock.Latest(s.answerBegan, d.ClaimedAt)
	s.seemsBack, s.newFailure = s.seemsBack || s.newFailure, false
}

// noteFailure is for a delivery that has been failing for some time before this run, or for 0 if this is new.
func (s *rateShare) noteFailure(d *waybill.Delivery, lasted time.Duration) {
	switch {
	case lasted == 0:
		s.newFailure = true
	case s.answerBegan.After(d.ClaimedAt.Add(-lasted)):
		s.partlyDown = true
	}
}

// choose returns the probes of a round, which are at most due.
func (s *rateShare) choose(sample []deferral.Parked, due int, rate flowrows.Rate, now time.Time) []int64 {
	s.rate = rate.PerSecond
	if due <= 0 || len(sample) == 0 {
		return nil
	}
	isTurn, spare := time.Since(s.usedAt) >= s.gap(), spareRuns(rate)
	// If each of many workers insisted on its eighth, they would use the whole rate together.
	justProbed := slices.ContainsFunc(sample, func(p deferral.Parked) bool {
		return p.TriedAt.After(p.DeferredAt) && now.Sub(p.TriedAt) < s.gap()/2
	})
	switch {
	case s.gap() == probeEvery, isTurn && !justProbed:
		s.usedAt = time.Now()
		return chooseProbes(sample, due, now)
	case s.seemsBack && (rate.Free > 0 || !s.isScarce()):
		s.seemsBack = false
		return []int64{slices.MinFunc(sample, newestFirst).ID}
	case isTurn && spare > 0:
		s.usedAt = time.Now()
	case s.isScarce():
		return nil
	}
	return chooseProbes(sample, min(due, spare), now)
}
