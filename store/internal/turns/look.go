package turns

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/limit"
)

const (
	// longestWait is between two turns of a key. It matters only after a change that leaves no note.
	longestWait = time.Hour
	// idleFor is how long a key without deliveries keeps its state. Beside an old snapshot, the lookup
	// of a missing state reads all its deleted versions.
	idleFor = time.Minute

	// A key without a concurrency may have three quarters of the slots. So one that hangs leaves some.
	// With short runs it may have the work of shareTime instead, up to largestShare.
	shareTime    = 500 * time.Millisecond
	largestShare = 500
	// shareWait is between two turns of a key that has its share, because workers can add slots.
	shareWait = time.Second
	// surplusAfter is how long rows above twice a key's share may stay queued.
	surplusAfter = 2 * time.Second
)

// key is a key during a claim.
type key struct {
	allowance
	stored  *State // as it was read; nil if there was none
	noted   bool
	setting flow.Setting
	pending []Row // due and not held

	ordered, shared bool
	blocked         bool  // by a failed head
	next            []Row // the rows that may be claimed, in order
	behind          bool  // the key may have further rows
}

// wake gives the key a turn, and keeps its place if it has one.
func (k *key) wake() {
	if k.noted, k.TurnAt = true, earliest(k.TurnAt, k.now); k.Waits != flow.Failed { // it is blocked until a look shows otherwise
		k.Waits = flow.Turn
	}
}

func (k *key) apply(note Note) {
	k.wake()
	if note.FirstID != nil {
		k.From = min(k.From, *note.FirstID)
	}
	if k.Deferred = latest(k.Deferred, note.Until); !note.Until.IsZero() && note.Until.Before(note.At) { // see Resume
		k.Deferred = time.Time{}
	}
}

// changed reports whether the state has to be written.
func (k *key) changed() bool {
	old := k.stored
	return old == nil || k.Waits != old.Waits || !k.TurnAt.Equal(old.TurnAt) || k.From != old.From || k.Head != old.Head ||
		!k.Deferred.Equal(old.Deferred) || !slices.Equal(k.Claimed, old.Claimed)
}

// decay moves Ended to the present.
func (k *key) decay() {
	k.Ended, k.WrittenAt = k.Ended*math.Exp(-max(k.now.Sub(k.WrittenAt), 0).Seconds()), k.now
}

// from returns where the key's held rows begin. The last look before its state is deleted reads
// all, so that no mistake in From strands a row.
func (k *key) from() From {
	if k.Waits == idle {
		return From{Key: k.Key}
	}
	return From{k.Key, k.From}
}

// look finds the rows that the key may claim. rows has its claimed rows and its head. held are its
// first held rows, and more reports whether others may follow.
func (k *key) look(r rules, slots int, rows map[int64]Row, held []Row, more bool) {
	k.decay()
	k.limit = k.limitBy(r, slots)
	if ended := k.count(rows); k.shared {
		k.Ended += float64(ended)
		k.limit = k.limitBy(r, slots)
	}
	k.next, k.behind = slices.Concat(held, k.pending), more
	slices.SortFunc(k.next, func(a, b Row) int { return cmp.Compare(a.ID, b.ID) })
	if len(held) > 0 {
		k.From = k.next[0].ID
	}
	switch head := rows[k.Head]; {
	case !k.ordered, head.Status == "", head.Status == waybill.Failed && r.SkipFailed:
		k.Head = 0
	case head.Status == waybill.Failed:
		k.blocked = true
	case head.Key != k.Key: // the id is used again, as after a TRUNCATE of only the older tables
		k.Head = 0
	case head.Status == waybill.Pending:
		k.next, k.behind = []Row{head}, k.behind || len(k.next) > 0
	case len(k.Claimed) == 0: // a relay without these rules has claimed it
		k.Claimed = []int64{head.ID}
	}
}

func (k *key) limitBy(r rules, slots int) limit.Limit {
	if k.Key == unkeyed {
		return limit.Limit{}
	}
	l := k.setting.Over(r.PerKey)
	if k.ordered = r.Ordered; k.ordered {
		l.Concurrency = 1
	}
	if k.shared = l.Concurrency == 0 && slots > 0; k.shared {
		l.Concurrency = max(1, slots*3/4, min(int(k.Ended*shareTime.Seconds()), largestShare))
	}
	return l
}

// surplus returns the queued rows of a key that was fast and has become slow. They would fill each
// slot that becomes free.
func (k *key) surplus() (ids []int64) {
	if !k.shared || len(k.Claimed) <= 2*k.limit.Concurrency {
		return nil
	}
	for _, row := range k.queued[max(0, len(k.queued)-len(k.Claimed)+k.limit.Concurrency):] {
		if k.now.Sub(row.At) >= surplusAfter {
			ids = append(ids, row.ID)
		}
	}
	return ids
}

func (k *key) isDeferred() bool { return k.Key != unkeyed && k.Deferred.After(k.now) }

// ready reports whether the first of k.next may be claimed.
func (k *key) ready() bool {
	return !k.blocked && !k.isDeferred() && len(k.next) > 0 && !k.next[0].At.After(k.now) && k.room() > 0
}

func (k *key) take() int64 {
	id := k.next[0].ID
	k.next = k.next[1:]
	if k.spend(id); k.ordered {
		k.Head = id
	}
	return id
}

// plan sets the key's next turn. It returns false if the key needs no state any more.
//
// A row that the claim finds locked counts as claimed here. The next turn then finds it again.
func (k *key) plan() bool {
	wasIdle, hasRows := k.Waits == idle, len(k.next) > 0 || k.behind
	switch {
	case k.blocked:
		k.Waits, k.TurnAt = flow.Failed, k.now.Add(longestWait)
	case !hasRows && (len(k.Claimed) > 0 || k.added > 0):
		k.Waits, k.TurnAt = flow.Running, k.now.Add(runWait)
	case !hasRows && wasIdle && k.Bucket.Used == 0 && !k.isDeferred():
		return false
	case !hasRows:
		k.Waits, k.TurnAt = idle, latest(k.Deferred, k.now.Add(max(idleFor, k.limit.Until(k.Bucket, k.limit.Size()))))
	case k.isDeferred():
		k.Waits, k.TurnAt = flow.Deferred, k.Deferred
	case k.room() == 0:
		k.Waits, k.TurnAt = k.wait()
		if k.Waits == flow.Concurrency && k.ordered {
			k.Waits = flow.Order
		} else if k.Waits == flow.Concurrency && k.shared {
			k.Waits, k.TurnAt = flow.Share, k.now.Add(shareWait)
		}
	case len(k.next) > 0 && k.next[0].At.After(k.now):
		k.Waits, k.TurnAt = flow.Order, k.next[0].At
	case k.added > 0:
		k.Waits, k.TurnAt = flow.Turn, k.now // behind the other keys
	default:
		k.Waits = flow.Turn
	}
	k.TurnAt = earliest(k.TurnAt, k.now.Add(longestWait))
	return true
}
