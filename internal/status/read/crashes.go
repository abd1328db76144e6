package read

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/store"
)

const (
	loopCrashes = 3
	// loopSpan allows for Kubernetes, which waits up to 5 minutes before each restart.
	loopSpan = 20 * time.Minute
	// crashRows limits each read, so the numbers of a Suspect can be too low.
	crashRows = 2000
)

// CrashLoop is the evidence about workers that keep exiting soon after they start. It is zero if there is no such loop.
type CrashLoop struct {
	Workers  []store.Process // in the order of their ends
	Suspects []*Suspect      // those with the largest share of lost runs first
}

// Suspect is a receiver or task type with unfinished deliveries that have lost runs. It may just be a neighbor of the cause.
type Suspect struct {
	store.WorkKind
	Deliveries []store.Delivery // those with the most lost runs first
	Lost       int
	Finished   int // only in the crashed workers, because others can have another build
}

// CrashLoopOf reads nothing unless workers are crashing.
func CrashLoopOf(ctx context.Context, st store.Store, s *State) (loop CrashLoop, err error) {
	loop.Workers = Where(s.Lost, func(p store.Process) bool {
		wasShort := p.Kind == "worker" && p.SeenAt.Sub(p.StartedAt) < LateAfter
		return wasShort && s.Age(p.SeenAt) < loopSpan && p.StartedAt.After(s.lastPauseIn(p.Lanes))
	})
	slices.SortFunc(loop.Workers, func(a, b store.Process) int { return a.SeenAt.Compare(b.SeenAt) })
	if len(loop.Workers) < loopCrashes {
		return CrashLoop{}, nil
	}
	last := loop.Workers[len(loop.Workers)-1]
	if s.Age(last.SeenAt) >= LateAfter || s.wasReplaced(last) {
		return CrashLoop{}, nil
	}
	if acted, err := loop.operatorHasActed(ctx, st, s, last.StartedAt); acted || err != nil {
		return CrashLoop{}, err
	}
	if err := loop.readLost(ctx, st, s); err != nil {
		return loop, err
	}
	if len(loop.Suspects) == 0 {
		// A slow series of exits that loses no runs can be a cron job that never stops its worker.
		if s.Age(loop.Workers[len(loop.Workers)-loopCrashes].SeenAt) >= LateAfter {
			return CrashLoop{}, nil
		}
		return loop, nil
	}
	err = loop.readFinished(ctx, st)
	slices.SortStableFunc(loop.Suspects, func(a, b *Suspect) int {
		return cmp.Or(cmp.Compare(a.Finished*b.Lost, b.Finished*a.Lost), b.Lost-a.Lost)
	})
	return loop, err
}

// lastPauseIn returns when a receiver or task type was last paused by an operator or quarantined. Crashes before that
// don't count, or the status would go on to accuse the neighbors.
func (s *State) lastPauseIn(lanes []string) (last time.Time) {
	for _, r := range s.Receivers {
		if !slices.Contains(lanes, r.Lane) {
			continue
		}
		if p := r.Pause; p != nil && (p.Cause == "" || p.Cause == store.Quarantined) {
			last = clock.Latest(last, p.Since)
		}
		if stored.AsynqQueue(r.Key) != "" {
			for _, p := range r.Waits.PausedKeys {
				last = clock.Latest(last, p.Since)
			}
		}
	}
	return last
}

// wasReplaced reports whether another release has taken over since a crash, as after a rollback.
func (s *State) wasReplaced(crashed store.Process) bool {
	successors := Where(s.Processes, func(p store.Process) bool {
		return p.Kind == "worker" && slices.Equal(p.Lanes, crashed.Lanes) && p.StartedAt.After(crashed.SeenAt)
	})
	isSame := func(p store.Process) bool { return p.Version == crashed.Version && p.Digest == crashed.Digest }
	return len(successors) > 0 && !slices.ContainsFunc(successors, isSame)
}

// operatorHasActed reports whether an operator has cancelled a single delivery with lost runs, or has ended the kind of
// pause that stops a loop. Only another crash can then show that the cause is still there.
func (l *CrashLoop) operatorHasActed(ctx context.Context, st store.Store, s *State, since time.Time) (bool, error) {
	var ids []int64
	resumed, err := s.ChangedSince(ctx, st, since, func(did Action) bool {
		if did.Action == "cancel" && len(did.Filter.IDs) == 1 && len(ids) < PageSize {
			ids = append(ids, did.Filter.IDs[0])
		}
		r := s.Receiver(did.Filter.Receiver)
		return did.Action == "resume" && r != nil && l.canRun(r) && (did.Filter.Target == "" || stored.AsynqQueue(r.Key) != "")
	})
	if len(resumed) > 0 || len(ids) == 0 {
		return len(resumed) > 0, err
	}
	rows, err := st.Deliveries(ctx, store.Filter{IDs: ids, Limit: -1})
	return slices.ContainsFunc(rows, func(d store.Delivery) bool { return d.LostRuns > 0 }), err
}

// readLost doesn't search the pending deliveries, which can be millions. Relays queue a lost run again right away.
func (l *CrashLoop) readLost(ctx context.Context, st store.Store, s *State) error {
	rows, err := st.Deliveries(ctx, store.Filter{Status: waybill.Queued, Limit: crashRows})
	if ids := s.Isolated(); err == nil && len(ids) > 0 {
		var isolated []store.Delivery
		isolated, err = st.Deliveries(ctx, store.Filter{IDs: ids[:min(len(ids), PageSize)], Status: waybill.Pending, Limit: -1})
		rows = append(rows, isolated...)
	}
	if err != nil {
		return err
	}
	for _, r := range s.Receivers {
		rows = append(rows, r.Runs...)
		if r.Flow == nil || r.Retrying == 0 {
			continue
		}
		// With a concurrency, a suspect waits like a retry, as package killed explains.
		aside, err := st.Deliveries(ctx, store.Filter{Receiver: r.Key, Status: waybill.Pending, State: stored.Retrying, Limit: crashRows})
		if err != nil {
			return err
		}
		rows = append(rows, aside...)
	}
	var lost []store.Delivery
	seen := map[int64]bool{} // a row can change its status between two reads
	for _, d := range rows {
		if l.hasWorker(d.ClaimedBy) && d.Status == waybill.Running {
			d.LostRuns++
		}
		r := s.Receiver(d.Receiver)
		if d.LostRuns > 0 && !seen[d.ID] && r != nil && l.canRun(r) && !r.IsPausedKey(d.Target) {
			lost, seen[d.ID] = append(lost, d), true
		}
	}
	slices.SortStableFunc(lost, func(a, b store.Delivery) int { return b.LostRuns - a.LostRuns })
	err = ShowOutboxFields(ctx, st, lost)
	for _, d := range lost {
		kind := store.WorkKind{Receiver: d.Receiver, TaskType: d.TaskType}
		suspect := l.suspect(kind)
		if suspect == nil {
			suspect = &Suspect{WorkKind: kind}
			l.Suspects = append(l.Suspects, suspect)
		}
		suspect.Deliveries = append(suspect.Deliveries, d)
		suspect.Lost += d.LostRuns
	}
	return err
}

// readFinished doesn't select by receiver, because that would read the whole history for one that never finishes.
func (l *CrashLoop) readFinished(ctx context.Context, st store.Store) error {
	attempts, err := st.History(ctx, store.HistoryFilter{Limit: crashRows})
	if err != nil {
		return err
	}
	var finished []store.Delivery
	for _, a := range attempts {
		if l.hasWorker(a.Worker) && !a.TakenAt.IsZero() {
			finished = append(finished, store.Delivery{EventID: a.EventID, Receiver: a.Receiver})
		}
	}
	err = ShowOutboxFields(ctx, st, finished)
	for _, d := range finished {
		if suspect := l.suspect(store.WorkKind{Receiver: d.Receiver, TaskType: d.TaskType}); suspect != nil {
			suspect.Finished++
		}
	}
	return err
}

func (l *CrashLoop) hasWorker(id string) bool {
	return slices.ContainsFunc(l.Workers, func(p store.Process) bool { return p.ID == id })
}

func (l *CrashLoop) canRun(r *Receiver) bool {
	servedIt := func(p store.Process) bool { return r.Lane == "" || slices.Contains(p.Lanes, r.Lane) }
	return !r.IsPausedFor("") && !r.IsPausedFor(store.Quarantined) && slices.ContainsFunc(l.Workers, servedIt)
}

func (l *CrashLoop) suspect(kind store.WorkKind) *Suspect {
	if i := slices.IndexFunc(l.Suspects, func(s *Suspect) bool { return s.WorkKind == kind }); i >= 0 {
		return l.Suspects[i]
	}
	return nil
}
