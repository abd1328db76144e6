package read

import (
	"cmp"
	"context"
	"time"

	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/feature/deferral"
	"github.com/waybill-go/waybill/store"
)

// Outage is zero unless deliveries are waiting because of waybill.Unavailable.
type Outage struct {
	Since     time.Time
	DownSince time.Time // nothing has succeeded since this failure; zero if the last run has succeeded
	Error     string
	Took      time.Duration // the length of the run that returned Error
}

// Failing is Retrying without the deliveries that are snoozed or wait for an unavailable destination.
func (r *Receiver) Failing() int64 {
	if r.Deferrals.Exist() {
		return r.Deferrals.Others
	}
	return r.Retrying
}

func (s *State) readDeferrals(ctx context.Context, st store.Store, r *Receiver) (err error) {
	table := deferral.TableOf(st)
	if r.Retrying == 0 && (r.Queued+r.Running == 0 || !s.IsOlder(r.Oldest, RestartTime)) {
		return nil
	}
	if r.Deferrals, err = table.Summarize(ctx, r.Key, s.At); err != nil || !r.Deferrals.Exist() {
		return err
	}
	if r.Deferrals.Unavailable > 0 {
		if err := s.readOutage(ctx, st, r); err != nil {
			return err
		}
	}
	if r.Deferrals.Snoozed > 0 {
		if err := s.excuseSnoozes(ctx, table, r); err != nil {
			return err
		}
	}
	return readLastError(ctx, st, r)
}

func (s *State) readOutage(ctx context.Context, st store.Store, r *Receiver) error {
	recent, err := deferral.TableOf(st).Recent(ctx, r.Key)
	if err != nil {
		return err
	}
	d := r.Deferrals
	last := store.Attempt{Error: r.LastError}
	if recent.Delivery != 0 { // the error comes from the store, because the dashboard hides what it quotes of a payload
		attempts, err := st.History(ctx, store.HistoryFilter{Delivery: recent.Delivery, Limit: 1})
		if err != nil {
			return err
		}
		if len(attempts) > 0 && attempts[0].DeferredAs == store.Unavailable {
			last = attempts[0]
		}
	}
	// Woken deliveries keep their mark until they have run, so marks alone don't mean that the outage continues.
	allAreProbing := d.Running == d.Unavailable && s.Age(last.EndedAt) < RestartTime
	if d.Parked > 0 || !recent.DownSince.IsZero() || allAreProbing {
		since := clock.EarliestSet(d.UnavailableSince, recent.DownSince)
		r.Outage = Outage{since, recent.DownSince, last.Error, last.EndedAt.Sub(last.TakenAt)}
	}
	return nil
}

// excuseSnoozes counts ages from the end of the last snooze. So a snooze is never late, but a delivery that nobody runs
// afterwards still is.
func (s *State) excuseSnoozes(ctx context.Context, table deferral.Table, r *Receiver) error {
	ages, err := table.Ages(ctx, r.Key, r.IsOrdered())
	raise := func(since *time.Time, to time.Time) {
		if to.After(s.At) {
			*since = time.Time{}
		} else if !since.IsZero() {
			*since = clock.Latest(*since, to)
		}
	}
	raise(&r.Oldest, ages.All)
	waiting := cmp.Or(ages.NotRunning, ages.All)
	raise(&r.PendingSince, waiting)
	raise(&r.QueuedSince, waiting)
	if r.Flow != nil { // a held row only has its first due time
		raise(&r.WaitsSince, waiting)
	}
	return err
}

// readLastError keeps the text of a deferral out of the problems of other deliveries.
func readLastError(ctx context.Context, st store.Store, r *Receiver) error {
	r.LastError = cmp.Or(r.Outage.Error, r.FailedWith)
	if r.Failing() == 0 {
		return nil
	}
	next, err := deferral.TableOf(st).OtherRetries(ctx, r.Key, 1)
	if len(next) == 0 {
		return err
	}
	rows, err := st.Deliveries(ctx, store.Filter{IDs: next})
	if len(rows) > 0 {
		r.LastError = rows[0].LastError
	}
	return err
}
