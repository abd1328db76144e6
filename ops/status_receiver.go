package ops

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/advice/problem"
	"github.com/waybill-go/waybill/internal/engine/clock"
	"github.com/waybill-go/waybill/internal/engine/flow"
	"github.com/waybill-go/waybill/internal/stored"
	"github.com/waybill-go/waybill/store"
)

// Receiver is the state of one receiver.
type Receiver struct {
	Key  string `json:"receiver"`
	Lane string `json:"lane"` // empty if it is unknown
	Name string `json:"name"` // for people: see ReceiverName
	// AsynqQueue is set for a queue of an Asynq Outbox. TaskTypes has its owed and failed tasks, sorted by type.
	AsynqQueue string     `json:"asynq_queue,omitempty"`
	TaskTypes  []TaskType `json:"task_types,omitempty"`
	// RenamedTo is the current key, if deliveries with this former key are still owed or have failed.
	RenamedTo string `json:"renamed_to,omitempty"`
	// Declared reports whether this program or a running process declares the receiver.
	// Deliveries of other receivers stay pending.
	Declared   bool  `json:"declared"`
	Subscribed bool  `json:"subscribed,omitempty"` // it also gets the events of programs that do not declare it
	Waiting    int64 `json:"waiting"`              // for their first run, with those in the queue
	Unplanned  int64 `json:"unplanned,omitempty"`  // of those that wait: events that the subscriber's relay has not planned
	Scheduled  int64 `json:"scheduled"`            // for a later time, without a failed attempt
	Running    int64 `json:"running"`
	Retrying   int64 `json:"retrying"` // for another attempt
	Failed     int64 `json:"failed"`
	Ready      int64 `json:"ready"` // due for a run, and not paused, blocked or beyond a limit
	// Oldest is when the oldest owed delivery was due for the first time, before its attempts.
	Oldest time.Time `json:"oldest,omitzero"`
	Forecast
	LastError string       `json:"last_error,omitempty"`
	Pause     *store.Pause `json:"pause"`           // null unless the receiver itself is paused
	Flow      *Flow        `json:"flow,omitempty"`  // the order and the limits in force
	Waits     *Waits       `json:"waits,omitempty"` // only with keys or limits

	tallies      []store.Tally // of the last hour, and the minute of the last success
	waits        time.Time     // since when the oldest due delivery waits for a run, without its backoffs
	due          int64         // Ready, with those that wait for order or limits
	queued       int64         // of those that wait
	inBackoff    int64         // pending ones that wait for the time of their next attempt
	runningSince time.Time     // when the longest run began
	retriesUntil time.Time     // the latest next attempt
	failedAt     time.Time     // when the last delivery failed for good
	failedWith   string
	settled      float64      // per minute, on average
	problem      problem.Kind // the kind of the problem that explains its state

	pendingSince, queuedSince time.Time // Oldest of each status

	unplannedSince time.Time
	planError      string // why one of the unplanned events cannot be planned

	flow          *flow.State // nil without rules and turns
	slowKeys      []slowKey   // most runs first
	blocked       int64       // due deliveries behind failed ones, or with a paused key
	retryingSince time.Time   // with flow: the first failed attempt of the oldest delivery that retries
}

// Owed returns the number of deliveries that are not settled.
func (r *Receiver) Owed() int64 { return r.Waiting + r.Scheduled + r.Running + r.Retrying }

func (r *Report) addReceivers(counts []store.Count) {
	byKey := map[string]*Receiver{}
	receiver := func(key string) *Receiver {
		if byKey[key] == nil {
			byKey[key] = &Receiver{
				Key: key, Name: ReceiverName(key), AsynqQueue: stored.AsynqQueue(key),
				Lane: r.laneOf(key), RenamedTo: r.renames[key],
			}
		}
		return byKey[key]
	}
	for _, key := range r.declaredKeys() {
		receiver(key).Declared = true
	}
	for _, subscription := range r.subscriptions {
		receiver(r.renames.current(subscription.Receiver)).Subscribed = true
	}
	for _, count := range counts {
		if key, note := owedTo(count.Receiver); note {
			receiver(r.renames.current(key)).addNotes(count)
		} else {
			receiver(key).add(count)
		}
	}
	r.Receivers = slices.AppendSeq(r.Receivers, maps.Values(byKey))
	slices.SortFunc(r.Receivers, func(a, b *Receiver) int { return cmp.Compare(a.Key, b.Key) })
}

func (r *Receiver) add(count store.Count) {
	switch count.Status {
	case waybill.Pending:
		r.Retrying += count.Retrying
		r.inBackoff += inBackoff(count)
		scheduled := max(0, count.Later-inBackoff(count))
		r.Scheduled += scheduled
		r.Waiting += count.Rows - count.Retrying - scheduled
		r.retriesUntil = count.RetriesUntil
		r.Ready += count.Rows - count.Later
		r.LastError = count.LastError
		r.pendingSince = count.OwedSince
	case waybill.Queued:
		r.Waiting += count.Rows
		r.Ready += count.Rows
		r.queued = count.Rows
		r.queuedSince = count.OwedSince
	case waybill.Running:
		r.Running += count.Rows
		r.runningSince = count.Oldest
	case waybill.Failed:
		r.Failed += count.Rows
		r.failedAt = count.Newest
		r.failedWith = count.LastError
		r.LastError = cmp.Or(r.LastError, count.LastError)
		return // it is not owed
	}
	r.due = r.Ready
	r.Oldest = clock.EarliestSet(r.Oldest, count.OwedSince)
	if count.Status != waybill.Running {
		r.waits = clock.EarliestSet(r.waits, count.Oldest)
	}
}

// inBackoff returns how many pending deliveries wait for the time of their next attempt.
func inBackoff(count store.Count) int64 { return min(count.Later, count.Retrying-count.RetryingDue) }

func keysOf(receivers []*Receiver) (keys []string) {
	for _, receiver := range receivers {
		keys = append(keys, receiver.Key)
	}
	return keys
}

func (r *Report) paused(receiver *Receiver) bool {
	lane := r.lane(receiver.Lane)
	return receiver.Pause != nil || lane != nil && lane.Pause != nil
}

// pausedBy reports whether the receiver or its lane is paused for a cause. An empty cause is
// an operator, who can also have paused all keys that have work.
func (r *Report) pausedBy(receiver *Receiver, cause string) bool {
	if cause == "" && receiver.onlyPausedKeysWait() {
		return true
	}
	lane := r.lane(receiver.Lane)
	hasCause := func(pause *store.Pause) bool { return pause != nil && pause.Cause == cause }
	return hasCause(receiver.Pause) || lane != nil && hasCause(lane.Pause)
}

// pauseOf returns the pause of a receiver or of its lane that ends last, or nil.
func (r *Report) pauseOf(receiver string) (last *store.Pause) {
	for i, pause := range r.Pauses {
		if pause.Receiver != receiver && (pause.Receiver != "" || pause.Lane != r.laneOf(receiver)) {
			continue
		}
		if last == nil || !last.Until.IsZero() && (pause.Until.IsZero() || pause.Until.After(last.Until)) {
			last = &r.Pauses[i]
		}
	}
	return last
}
