package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/sizing"
	"github.com/waybill-go/waybill/store"
)

// result is the result of a burst.
type result struct {
	burst
	counts
	samples  []sample
	drain    float64       // deliveries per second while workers had work
	ideal    time.Duration // time for all deliveries at this drain, plus the outage
	finish   time.Duration // from the first message to the last ack
	deepest  int           // messages in the queue
	wait     time.Duration // the longest in the queue
	faultAt  time.Duration
	recovery time.Duration // from the end of the fault until workers reached their former speed
	// predicted is the number of stale messages that package sizing predicts without a fault.
	predicted *int
}

// result calculates the result from the samples and the history of all deliveries.
func (i *incident) result(attempts []store.Attempt) (result, error) {
	r := result{burst: i.Burst, counts: i.counts(), samples: i.samples, faultAt: i.faultBegin, drain: drain(i.samples)}
	if len(attempts) != r.Rows {
		return r, fmt.Errorf("%d attempts ended for %d deliveries", len(attempts), r.Rows)
	}
	first, last := attempts[0].EnqueuedAt, attempts[0].EndedAt
	for _, a := range attempts {
		if a.Outcome != string(waybill.Succeeded) {
			return r, fmt.Errorf("delivery %d: %s: %s", a.DeliveryID, a.Outcome, a.Error)
		}
		r.wait = max(r.wait, a.TakenAt.Sub(a.EnqueuedAt))
		if a.EnqueuedAt.Before(first) {
			first = a.EnqueuedAt
		}
		if a.EndedAt.After(last) {
			last = a.EndedAt
		}
	}
	r.finish = last.Sub(first)
	for _, now := range i.samples {
		r.deepest = max(r.deepest, now.ready)
	}
	if r.drain == 0 {
		return r, errors.New("workers were never busy between two samples: use a larger -n")
	}
	r.ideal = seconds(float64(r.Rows)/r.drain) + i.faultEnd - i.faultBegin
	if r.Fault != noFault {
		r.recovery = recovery(i.samples, i.faultEnd, r.drain)
	}
	if r.NoWindow && r.Fault == noFault {
		return r, r.predict()
	}
	return r, nil
}

func seconds(n float64) time.Duration { return time.Duration(n * float64(time.Second)) }

// drain returns the deliveries per second while messages waited, without stale messages and
// faults. It is 0 if that is unknown.
func drain(samples []sample) float64 {
	var done int
	var took time.Duration
	for i := 1; i < len(samples); i++ {
		a, b := samples[i-1], samples[i]
		if a.ready > 0 && b.ready > 0 && a.stale() == b.stale() && !a.faulty && !b.faulty {
			done, took = done+b.done-a.done, took+b.at-a.at
		}
	}
	if done == 0 {
		return 0
	}
	return float64(done) / took.Seconds()
}

// recovery returns the time from the end of the fault until workers reached 90 % of the drain
// for a second.
func recovery(samples []sample, faultEnd time.Duration, drain float64) time.Duration {
	for i, from := range samples {
		if from.at < faultEnd {
			continue
		}
		for _, to := range samples[i:] {
			if took := to.at - from.at; took >= time.Second {
				if float64(to.done-from.done) >= 0.9*drain*took.Seconds() {
					return from.at - faultEnd
				}
				break
			}
		}
	}
	return samples[len(samples)-1].at - faultEnd
}

// predict sets the number of stale messages that package sizing predicts. It uses only the
// samples until the last stale message.
func (r *result) predict() error {
	samples := r.samples
	for r.stale() > 0 && len(samples) > 1 && samples[len(samples)-2].stale() == r.stale() {
		samples = samples[:len(samples)-1]
	}
	drain := drain(samples)
	s := sizing.Simulation{
		Rows: r.Rows, Workers: r.Slots, Run: seconds(float64(r.Slots) / drain), Lease: r.Lease, RunLease: time.Minute,
		Relays: 1, Poll: poll, Batch: 100, NoWindow: true, MaxEvents: 10_000_000,
	}
	if rate := relayRate(samples, r.Rows); rate > 0 {
		s.Send = seconds(1 / rate)
	}
	if r.stale() > 0 {
		s.StaleCost = r.StaleTime / time.Duration(r.stale())
	}
	simulated, err := sizing.Simulate(s)
	r.predicted = &simulated.StaleMessages
	return err
}

// relayRate returns the messages per second that the relay sent until it had sent one for
// each delivery. It is 0 if that took less than a sample.
func relayRate(samples []sample, rows int) float64 {
	var first *sample
	for _, now := range samples {
		switch {
		case first == nil && now.Sent > 0:
			first = &now
		case first != nil && now.Sent >= rows:
			return float64(now.Sent-first.Sent) / (now.at - first.at).Seconds()
		}
	}
	return 0
}

// problems returns the guarantees of the window that the burst violated.
func (r result) problems() (problems []string) {
	if r.NoWindow {
		return nil
	}
	check := func(ok bool, format string, args ...any) {
		if !ok {
			problems = append(problems, fmt.Sprintf(format, args...))
		}
	}
	copies := 0
	if r.Fault == killedWorkers && r.Queue == "rabbitmq" {
		copies = r.Slots // RabbitMQ repeats the messages of killed workers
	}
	check(r.stale() <= copies, "%d stale messages: %v", r.stale(), r.Stale)
	most := max(400, int(4*maxWait.Seconds()*r.drain))
	check(r.deepest <= most, "%d messages in the queue, want at most %d", r.deepest, most)
	check(r.recovery <= 10*time.Second, "workers reached their former speed %s after the fault, want at most 10s", span(r.recovery))
	latest := r.ideal + r.recovery + r.ideal/10
	check(r.finish <= latest, "settled after %s, want at most %s", span(r.finish), span(latest))
	return problems
}
