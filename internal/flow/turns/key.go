package turns

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/flow/flowrows"
	"github.com/waybill-go/waybill/internal/flow/limit"
	"github.com/waybill-go/waybill/internal/flow/share"
)

const (
	// longestWait is between two turns of a key. It matters only after a change that leaves no turn request.
	longestWait = time.Hour
	// idleFor is how long a key without deliveries keeps its state. With an old snapshot, the lookup
	// of a missing state reads all its deleted versions.
	idleFor = time.Minute
)

// unkeyed has no rules per key, because a backlog from before the declaration would become serial.
var unkeyed = stored.KeyOf("")

// key is a key during a claim.
type key struct {
	allowance
	all     *allowance      // of the receiver
	stored  *flowrows.State // as it was read; nil if there was none
	touched bool
	setting flow.Setting
	pending []Row // due and not held

	hasTasks bool                // of an Asynq queue
	detours  map[int64]time.Time // when the rows that make way are due again: see deferred_tasks.go

	ordered bool
	share   int   // how many rows the key may have at its speed; 0 is any number
	blocked bool  // by a failed head
	next    []Row // the rows that may be claimed, in order
	behind  bool  // the key may have further rows
	readTo  int64 // if it isn't zero, next lacks the held rows after this id
}

// wake gives the key a turn, and keeps its place if it has one.
func (k *key) wake() {
	k.touched = true
	k.TurnAt = clock.EarliestSet(k.TurnAt, k.now)
	if k.Waits != flow.Failed { // it is blocked until a look shows otherwise
		k.Waits = flow.Turn
	}
}

func (k *key) apply(request Request) {
	k.wake()
	if request.FirstID != nil {
		k.From = min(k.From, *request.FirstID)
	}
	if !request.Until.IsZero() && request.Until.Before(request.At) { // see Resume
		k.Deferred = time.Time{}
	} else {
		k.Deferred = clock.Latest(k.Deferred, k.corrected(request.Until, request.At))
	}
}

// corrected returns the end of a deferral without the lead of a wrong clock.
func (k *key) corrected(until, written time.Time) time.Time {
	if until.IsZero() || !isAhead(written, k.now) {
		return until
	}
	return until.Add(k.now.Sub(written))
}

// changed reports whether the state has to be written.
func (k *key) changed() bool {
	old := k.stored
	if old == nil || isAhead(old.WrittenAt, k.now) {
		return true
	}
	return k.Waits != old.Waits || !k.TurnAt.Equal(old.TurnAt) || !k.Deferred.Equal(old.Deferred) ||
		k.From != old.From || k.Head != old.Head || !slices.Equal(k.Claimed, old.Claimed) ||
		k.Reserved.Runs != old.Reserved.Runs
}

// from returns where the key's held rows begin. The state of an idle key is about to be deleted, so the search
// then starts at id 0. Otherwise a From that is too high would leave a held row that no claim ever finds.
func (k *key) from() From {
	if k.Waits == flowrows.Idle {
		return From{Key: k.Key}
	}
	return From{k.Key, k.From}
}

// noteRead takes the answer to a read of at most that many held rows.
func (k *key) noteRead(held []Row, most int) {
	k.behind, k.readTo = len(held) == most, 0
	for _, row := range held {
		if k.behind {
			k.readTo = max(k.readTo, row.ID)
		}
	}
}

// look finds the rows that the key may claim. rows has its claimed rows and its head. held are its
// first held rows.
func (k *key) look(r flowrows.Rules, slots int, rows map[int64]Row, held []Row) {
	k.decay()
	k.ordered = r.Ordered && k.Key != unkeyed
	k.setLimit(k.limitBy(r, slots))
	ended, released := k.count(rows)
	if slots > 0 && k.Key != unkeyed && !k.ordered && r.MaxEvents == 0 {
		k.estimate(ended, released, share.UsualRows(slots, k.setting.Over(r.PerKey).Concurrency))
	}
	k.makeWay(held)
	k.next = inOrder(held, k.pending)
	if len(held) > 0 {
		k.From = k.next[0].ID
	}
	k.followHead(r, rows[k.Head])
}

func inOrder(held, pending []Row) []Row {
	rows := slices.Concat(held, pending)
	slices.SortFunc(rows, func(a, b Row) int { return cmp.Compare(a.ID, b.ID) })
	return rows
}

// followHead lets no row of an ordered key pass the one that was claimed last. head is zero if that row
// has succeeded or was cancelled.
func (k *key) followHead(r flowrows.Rules, head Row) {
	switch {
	case !k.ordered, head.Status == "", head.Status == waybill.Failed && r.SkipFailed:
		k.Head = 0
	case head.Status == waybill.Failed:
		k.blocked = true
	case head.Key != k.Key: // the id is used again, as after a TRUNCATE of only the older tables
		k.Head = 0
	case head.Status == waybill.Pending:
		k.behind = k.behind || len(k.next) > 0
		k.next, k.readTo = []Row{head}, 0
	case len(k.Claimed) == 0: // a relay without these rules has claimed it
		k.Claimed = []int64{head.ID}
	}
}

// hasDueHead reports whether the key's head is in the claim's inbox. That is known before a look.
func (k *key) hasDueHead() bool {
	return slices.ContainsFunc(k.pending, func(row Row) bool { return row.ID == k.Head })
}

// repeatsHead reports whether a look has left the key with nothing but its head to claim.
func (k *key) repeatsHead() bool { return len(k.next) == 1 && k.next[0].ID == k.Head }

func (k *key) limitBy(r flowrows.Rules, slots int) limit.Limit {
	if k.Key == unkeyed {
		return limit.Limit{}
	}
	l := k.setting.Over(r.PerKey)
	if k.ordered || r.MaxEvents > 0 {
		l.Concurrency = 1
	}
	needsClaimedRows := slots > 0 || r.Limit.Concurrency > 0 || !k.endOfTaskPause().IsZero() // for holdsShare and makeWay
	if l.Concurrency == 0 && needsClaimedRows {
		l.Concurrency = math.MaxInt
	}
	return l
}

func (k *key) isDeferred() bool { return k.Key != unkeyed && k.Deferred.After(k.now) }

func (k *key) isPaused() bool { return k.setting.Pause.Holds(k.now) }

// ready reports whether the first of k.next may be claimed.
func (k *key) ready() bool {
	isDue := len(k.next) > 0 && !k.next[0].At.After(k.now)
	return isDue && !k.blocked && !k.isPaused() && !k.isDeferred() && k.room() > 0 && !k.holdsShare()
}

func (k *key) take() Row {
	row := k.next[0]
	k.next = k.next[1:]
	k.spend(row)
	if k.ordered {
		k.Head = row.ID
	}
	return row
}

// plan sets the key's next turn. It returns false if the key needs no state any more.
//
// A row that the claim finds locked counts as claimed here. The next turn then finds it again.
func (k *key) plan() bool {
	wasIdle := k.Waits == flowrows.Idle
	hasRows := len(k.next) > 0 || k.behind
	switch {
	case k.blocked:
		k.Waits, k.TurnAt = flow.Failed, k.now.Add(longestWait)
	case !hasRows && (len(k.Claimed) > 0 || k.added > 0):
		k.Waits, k.TurnAt = flow.Running, k.now.Add(runWait)
	case !hasRows && wasIdle && k.bucket().Used == 0 && !k.isDeferred():
		return false
	case !hasRows:
		refilled := k.limit.Until(k.bucket(), k.limit.Size())
		k.Waits, k.TurnAt = flowrows.Idle, clock.Latest(k.Deferred, k.now.Add(max(idleFor, refilled)))
	case k.isPaused():
		k.Waits, k.TurnAt = flow.Paused, clock.EarliestSet(k.setting.Pause.Until, k.now.Add(longestWait))
	case k.isDeferred():
		k.Waits, k.TurnAt = flow.Deferred, k.Deferred
	case k.waitsForShared():
		k.Waits, k.TurnAt = flow.Rate, k.reserve()
	case k.room() == 0:
		k.Waits, k.TurnAt = k.wait()
		if k.Waits == flow.Concurrency && k.ordered {
			k.Waits = flow.Order
		}
	case k.holdsShare():
		// Workers can add slots, and runs of other keys can end.
		k.Waits, k.TurnAt = flow.Share, k.now.Add(flowrows.Horizon)
	case len(k.next) > 0 && k.next[0].At.After(k.now):
		k.Waits, k.TurnAt = flow.Order, k.next[0].At
	case k.added > 0:
		k.Waits, k.TurnAt = flow.Turn, k.now // behind the other keys
	default:
		k.Waits = flow.Turn
	}
	k.TurnAt = clock.EarliestSet(k.TurnAt, k.now.Add(longestWait))
	return true
}
