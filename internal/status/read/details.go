package read

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/deferral"
	"github.com/waybill-go/waybill/internal/status/figures"
	"github.com/waybill-go/waybill/store"
)

// Details are the facts about a receiver that need single rows. Each is read only after the counts have shown a
// sign of trouble, so a healthy receiver costs no statement. The rows are a sample of at most PageSize.
type Details struct {
	// Deferrals is empty unless deliveries have returned waybill.Snooze or waybill.Unavailable.
	Deferrals deferral.Summary
	Outage    Outage

	// FailingSince is since when the oldest delivery with a failed attempt has been failing. It is known once the
	// receiver has owed a delivery for LateAfter. Paused keys do not count.
	FailingSince time.Time
	Deferred     bool // the last attempt of that delivery has asked to wait

	// EndpointsFail reports that the receiver sends webhooks, and customers' endpoints cause its errors.
	EndpointsFail bool
	DownEndpoints []string // have a delivery that has failed and has been due for RestartTime

	// Newest are the attempts of the last hour, newest first and at most 100.
	Newest []store.Attempt

	NeedsRoom []store.Delivery // at most one message that its queue rejects, and that later ones are waiting for

	// QueuedRows have been due for GraceTime. While a backlog has runs, they are only read after PersistentAfter.
	QueuedRows []store.Delivery
	SentSince  time.Time // their oldest claim, which stays the same when a relay sends a message again

	// BacklogMoves reports that its lane works, and not on much newer deliveries. It is known after PersistentAfter.
	BacklogMoves bool

	// OverdueKeys have a pending or queued delivery that is overdue. They are read only if there are paused keys or
	// DownEndpoints.
	OverdueKeys []string
}

// IsNotRun reports whether workers have released a delivery with this error, because they cannot run it.
func IsNotRun(lastError string) bool { return strings.HasPrefix(lastError, store.NotRun) }

// WasDeferred reports whether an attempt has ended with waybill.Defer, Snooze or Unavailable.
func WasDeferred(attempt store.Attempt) bool { return attempt.Outcome == "deferred" }

func (s *State) readDetails(ctx context.Context, st store.Store) error {
	for _, r := range s.Receivers {
		s.warnOfStops(r)
		for _, step := range []func(context.Context, store.Store, *Receiver) error{
			s.readDeferrals, s.readFailingSince, s.readEndpoints, s.readNewest, s.readProgress, s.readOverdueKeys,
			s.readNeedsRoom,
		} {
			if err := step(ctx, st, r); err != nil {
				return err
			}
		}
	}
	return nil
}

// readFailingSince asks the history. With order or limits the due time does not say when a delivery began to fail,
// because it can wait for hours before its first attempt.
func (s *State) readFailingSince(ctx context.Context, st store.Store, r *Receiver) error {
	if r.Failing() == 0 || !s.Owes(r, LateAfter) {
		return nil
	}
	isOldest := r.Flow == nil && r.Deferrals.Unavailable == 0
	if isOldest {
		r.FailingSince = r.Oldest
	}
	nextRetries := figures.TableOf(st).NextRetries
	if r.Deferrals.Exist() {
		nextRetries = deferral.TableOf(st).OtherRetries
	}
	next, err := nextRetries(ctx, r.Key, PageSize)
	if err != nil {
		return err
	}
	filter := store.Filter{IDs: next, Receiver: r.Key, Status: waybill.Pending, State: stored.Retrying, Limit: PageSize}
	rows, err := st.Deliveries(ctx, filter)
	rows = Where(rows, func(row store.Delivery) bool { return row.LastError != "" && !r.IsPausedKey(row.Target) })
	if len(rows) == 0 {
		return err
	}
	attempts, err := st.History(ctx, store.HistoryFilter{Delivery: rows[len(rows)-1].ID, Limit: PageSize})
	hasFailed := func(row store.Delivery) bool { return !WasStopped(row) }
	isFresh := len(attempts) == 0 || waybill.Status(attempts[0].Outcome).Settled() // or an operator has retried it
	if isFresh && !slices.ContainsFunc(rows, hasFailed) {                          // a stop has only interrupted them
		r.FailingSince = time.Time{}
	}
	r.Deferred = len(attempts) > 0 && WasDeferred(attempts[0]) && attempts[0].DeferredAs == ""
	for _, attempt := range attempts { // newest first
		if isOldest || (attempt.DeferredAs == store.Snoozed && attempts[0].DeferredAs == "") || waybill.Status(attempt.Outcome).Settled() {
			break
		}
		r.FailingSince = attempt.EndedAt
		if s.IsAhead(attempt.EndedAt) { // its backoff ends too late
			r.FailingSince = r.Oldest
		}
	}
	return err
}

func (s *State) readEndpoints(ctx context.Context, st store.Store, r *Receiver) error {
	if r.Flow == nil {
		return nil
	}
	r.EndpointsFail = strings.HasPrefix(r.LastError, stored.EndpointError)
	if !s.Owes(r, PersistentAfter) && (!s.Owes(r, GraceTime) || !IsNotRun(r.LastError)) {
		return nil
	}
	statuses := []waybill.Status{waybill.Queued, waybill.Running} // on the way to the next attempt
	if r.Retrying > 0 {
		statuses = append(statuses, waybill.Pending)
	}
	filter := store.Filter{Receiver: r.Key, Error: stored.EndpointError, DueBefore: s.At.Add(-RestartTime)}
	rows, err := rowsWith(ctx, st, filter, statuses...)
	if err != nil {
		return err
	}
	released, err := releasedRows(ctx, st, filter, statuses)
	for _, row := range slices.Concat(rows, released) {
		if strings.HasPrefix(row.LastError, stored.EndpointError) && !r.IsPausedKey(row.Target) {
			r.DownEndpoints = append(r.DownEndpoints, row.Target)
		}
	}
	r.DownEndpoints = SortedSet(r.DownEndpoints)
	r.EndpointsFail = r.EndpointsFail || (len(r.DownEndpoints) > 0 && (r.Retrying == 0 || IsNotRun(r.LastError)))
	return err
}

// releasedRows returns a few rows that a worker could not run, each with the error of its last attempt. The release
// has replaced that error on the row.
func releasedRows(
	ctx context.Context, st store.Store, filter store.Filter, statuses []waybill.Status,
) ([]store.Delivery, error) {
	const most = 20
	filter.Error = store.NotRun
	rows, err := rowsWith(ctx, st, filter, statuses...)
	for i := 0; i < min(len(rows), most) && err == nil; i++ {
		var last []store.Attempt
		if last, err = st.History(ctx, store.HistoryFilter{Delivery: rows[i].ID, Limit: 1}); len(last) > 0 {
			rows[i].LastError = last[0].Error
		}
	}
	return rows, err
}

func (s *State) readOverdueKeys(ctx context.Context, st store.Store, r *Receiver) error {
	if len(r.Waits.PausedKeys)+len(r.DownEndpoints) == 0 || !s.Owes(r, OverdueAfter) {
		return nil
	}
	filter := store.Filter{Receiver: r.Key, DueBefore: s.At.Add(-OverdueAfter)}
	rows, err := rowsWith(ctx, st, filter, waybill.Pending, waybill.Queued)
	for _, row := range rows {
		r.OverdueKeys = append(r.OverdueKeys, row.Target)
	}
	r.OverdueKeys = SortedSet(r.OverdueKeys)
	return err
}

func rowsWith(
	ctx context.Context, st store.Store, filter store.Filter, statuses ...waybill.Status,
) (rows []store.Delivery, err error) {
	for _, status := range statuses {
		filter.Status, filter.Limit = status, PageSize
		found, err := st.Deliveries(ctx, filter)
		if err != nil {
			return nil, err
		}
		rows = append(rows, found...)
	}
	return rows, nil
}

// readNewest reads no more attempts than the tallies count, because earlier ones can be far back in the history.
func (s *State) readNewest(ctx context.Context, st store.Store, r *Receiver) (err error) {
	const most = 100
	lastHour := s.Outcomes(r, TallySpan)
	fails := r.Retrying > 0 || s.Outcomes(r, LateAfter+time.Minute).Failed > 0
	if Attempts(lastHour) == 0 || (!fails && !s.Owes(r, OverdueAfter)) {
		return nil
	}
	filter := store.HistoryFilter{Receivers: []string{r.Key}, Limit: int(min(Attempts(lastHour), most))}
	r.Newest, err = st.History(ctx, filter)
	return err
}

func (s *State) readNeedsRoom(ctx context.Context, st store.Store, r *Receiver) error {
	if !stored.IsRabbitMQOutbox(r.Key) || r.Failing() == 0 || !s.Owes(r, GraceTime) {
		return nil
	}
	rejected, err := st.Deliveries(ctx, store.Filter{Receiver: r.Key, State: stored.Owed, Error: stored.NeedsRoom, Limit: PageSize})
	r.NeedsRoom = rejected[max(0, len(rejected)-1):] // the oldest
	return err
}

func (s *State) readProgress(ctx context.Context, st store.Store, r *Receiver) (err error) {
	persistent := s.Owes(r, PersistentAfter)
	mayBeStuck := persistent || r.IsAllQueued() || !slices.ContainsFunc(r.Runs, s.HoldsSlot)
	if mayBeStuck && s.IsOlder(r.QueuedSince, GraceTime) && s.Unserved(r.Key, Worker) == "" {
		err = s.readQueued(ctx, st, r)
	}
	if err != nil || !persistent {
		return err
	}
	r.BacklogMoves, err = s.backlogMoves(ctx, st, r)
	return err
}

func (s *State) readQueued(ctx context.Context, st store.Store, r *Receiver) (err error) {
	filter := store.Filter{Receiver: r.Key, DueBefore: s.At.Add(time.Second - GraceTime)}
	if r.QueuedRows, err = rowsWith(ctx, st, filter, waybill.Queued); len(r.QueuedRows) == 0 {
		return err
	}
	var ids []int64
	for _, row := range r.QueuedRows {
		ids = append(ids, row.ID)
	}
	rows, err := st.Lookup(ctx, ids)
	for _, row := range rows {
		r.SentSince = clock.EarliestSet(r.SentSince, row.ClaimedAt)
	}
	return err
}

func (s *State) backlogMoves(ctx context.Context, st store.Store, r *Receiver) (bool, error) {
	runs := slices.ContainsFunc(r.Runs, s.HoldsSlot)
	if r.Flow != nil && (runs || s.IsActive(r)) { // new keys pass the backlog of others
		return true, nil
	}
	active := []string{r.Key} // other receivers may pass a slow one
	if !s.IsActive(r) {
		if active = KeysOf(Where(s.ReceiversOf(r.Lane), s.IsActive)); runs || len(active) == 0 {
			return runs, nil
		}
	}
	last, err := st.History(ctx, store.HistoryFilter{Receivers: active, Limit: 1})
	if len(last) == 0 {
		return true, err
	}
	front := clock.EarliestSet(r.PendingSince, r.QueuedSince)
	if s.WaitsFor(r, RestartTime) { // a release or a retry moves a delivery to the end of a backlog
		front = r.WaitsSince
	}
	return last[0].DueAt.Sub(front) < LateAfter, nil
}
