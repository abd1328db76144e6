package problem

import (
	"context"
	"fmt"
	"net/url"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/store"
)

const Expiring Kind = "expiring"

var expiringKind = definition{
	Kind:      Expiring,
	Meaning:   "Many of a receiver's deliveries keep expiring, and not because of a snooze or a rate per key.",
	Reads:     expiryCauses,
	Reporters: []reporter{expiring},
	Links:     expiringButtons,
}

const (
	expiringShare = 5 // one in this many
	// expiringMinutes is more than the two minutes into which the stale work after an outage can fall.
	expiringMinutes = 3
)

// expiries sums up the time since a large share of a receiver's deliveries began to expire.
type expiries struct {
	since, last       time.Time // the first and the last minute with a large share
	minutes           int       // how many had one
	expired, finished int64
	retried           int64 // attempts
	recovered         bool  // a later minute had successes
}

func expiriesOf(s *read.State, r *read.Receiver) (e expiries) {
	for _, tally := range r.Tallies {
		if s.Age(tally.Minute) > read.OverdueAfter {
			continue
		}
		if tally.ExpiredDeliveries == 0 || expiringShare*tally.ExpiredDeliveries < read.Finished(tally) {
			e.recovered = e.recovered || tally.Succeeded > 0
		} else {
			if e.minutes == 0 || (e.recovered && tally.Minute.Sub(e.last) > read.GraceTime) {
				e = expiries{since: tally.Minute}
			}
			e.last, e.minutes, e.recovered = tally.Minute, e.minutes+1, false
		}
		e.expired, e.finished, e.retried = e.expired+tally.ExpiredDeliveries, e.finished+read.Finished(tally), e.retried+tally.Retried
	}
	return e
}

// goOn reports whether the expiries are a problem now. Without any success, it allows for a receiver with little work.
func (e expiries) goOn(s *read.State) bool {
	isRecent := s.Age(e.last) < read.GraceTime || (!e.recovered && s.Age(e.last) < read.LateAfter)
	return isRecent && e.minutes >= expiringMinutes && e.expired >= few
}

// expiryCause is what the history says about a receiver whose deliveries keep expiring.
type expiryCause struct {
	fails     bool // many runs are unsuccessful
	lastError string
	intent    intent // zero unless the program has asked for these expiries
}

var expiryCauses = read.NewFact(func(ctx context.Context, st store.Store, s *read.State) (map[string]expiryCause, error) {
	found := map[string]expiryCause{}
	for _, r := range s.Receivers {
		e := expiriesOf(s, r)
		if !e.goOn(s) {
			continue
		}
		limit := min(e.finished+e.retried, read.PageSize)
		newest, err := st.History(ctx, store.HistoryFilter{Receivers: []string{r.Key}, Limit: int(limit)})
		if err != nil {
			return nil, err
		}
		ran := read.Where(newest, func(a store.Attempt) bool { return !a.TakenAt.IsZero() })
		failed := read.Where(ran, func(a store.Attempt) bool {
			return a.Outcome == "retry" || (read.WasDeferred(a) && a.DeferredAs != store.Snoozed)
		})
		if expiringShare*len(failed) > len(ran) {
			found[r.Key] = expiryCause{fails: true, lastError: failed[0].Error}
			continue
		}
		found[r.Key] = expiryCause{intent: intentOf(s, r, e, newest)}
	}
	return found, nil
})

// expiring is independent of the problems that explain a wait, because those don't say that work is being lost.
func expiring(s *read.State) (found []Finding) {
	for _, r := range s.Receivers {
		e := expiriesOf(s, r)
		if !e.goOn(s) || r.IsPausedByOperator() || expiryCauses.In(s)[r.Key].intent != "" {
			continue
		}
		cause, remedy := causeOfExpiries(s, r)
		found = append(found, about(r, Finding{
			Kind: Expiring, Since: e.since, Deliveries: e.expired, Stalled: true,
			What: fmt.Sprintf("deliveries to %s keep expiring: %s of %s since %s",
				r.Name, words.Grouped(e.expired), words.Grouped(e.finished), s.Clock(e.since)),
			Details: []string{cause}, Remedy: remedy,
		}))
	}
	return found
}

func causeOfExpiries(s *read.State, r *read.Receiver) (cause string, remedy Remedy) {
	if c := expiryCauses.In(s)[r.Key]; c.fails {
		return phrase.Brief(c.lastError), advise(
			"Their attempts don't succeed in time, so fix that error. To list the errors:",
			"bridge errors"+command.ReceiverFlag(r.Key),
		)
	}
	if r.IsLimited() {
		return r.Waits.Text + ".", limitRemedy(r)
	}
	advice := "Add slots, or give the receiver its own lane if it waits behind other work. "
	if r.Flow != nil && read.HasRules(r.Flow) { // once a burst has expired, nothing shows what it was waiting for
		step := "check the receiver's limits with `" + command.Limits(r.Key) + "`"
		if r.Flow.Rules.Ordered {
			step = "try shorter runs or more distinct keys, and " + step
		}
		advice = "If slots are free while they wait, " + step + ". Otherwise, add slots or give the receiver its own lane. "
	}
	slots, busy := s.Slots(r.Lane)
	return fmt.Sprintf("They don't start in time. The lane is using %d of its %d worker slots.", busy, slots), advise(
		advice+"To see how many slots you need:",
		command.SizeLive(r.Lane),
	)
}

func expiringButtons(f Finding) []command.Button {
	return append(f.list("Show the deliveries", waybill.Cancelled), linkTo("Show the receiver", "receiver?name="+url.QueryEscape(f.Receiver()))...)
}
