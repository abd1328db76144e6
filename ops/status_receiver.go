package ops

import (
	"cmp"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/status/problem"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

// Receiver is the state of one receiver.
type Receiver struct {
	Key  string `json:"receiver"`
	Lane string `json:"lane"` // empty if it is unknown
	Name string `json:"name"` // for people, as in "queue bulk" for a queue of an Asynq Outbox
	// AsynqQueue is set for a queue of an Asynq Outbox. TaskTypes has its owed and failed tasks, sorted by type.
	AsynqQueue string     `json:"asynq_queue,omitempty"`
	TaskTypes  []TaskType `json:"task_types,omitempty"`
	// RenamedTo is the current key, if deliveries with this former key are still owed or have failed.
	RenamedTo string `json:"renamed_to,omitempty"`
	// Declared reports whether this program or a running process declares the receiver.
	// Deliveries of other receivers stay pending.
	Declared   bool  `json:"declared"`
	Subscribed bool  `json:"subscribed,omitempty"` // it also gets the events of programs that do not declare it
	Owed       int64 `json:"owed"`                 // unfinished: waiting, scheduled, running or retrying
	Waiting    int64 `json:"waiting"`              // for their first run, with those in the queue
	Unplanned  int64 `json:"unplanned,omitempty"`  // of those that wait: events that the subscriber's relay has not planned
	Scheduled  int64 `json:"scheduled"`            // for a later time, without a failed attempt
	Running    int64 `json:"running"`
	LostRuns   int64 `json:"lost_runs,omitempty"` // of those that run: their worker has stopped its heartbeats
	Hanging    int64 `json:"hanging,omitempty"`   // abandoned runs that keep a slot; not in Running
	Retrying   int64 `json:"retrying"`            // for another attempt
	Failed     int64 `json:"failed"`
	Ready      int64 `json:"ready"` // due for a run, and not paused, blocked or beyond a limit
	// Estimated reports that the backlog is too large to count. Then the numbers of waiting, scheduled and retrying
	// deliveries are estimates, and TaskTypes can lack rare types.
	Estimated bool `json:"estimated,omitempty"`
	// Oldest is when the oldest owed delivery was due for the first time, before its attempts.
	Oldest time.Time `json:"oldest,omitzero"`
	// These count the deliveries that ended that way in the last hour. Cancelled ones include replaced ones, and can take
	// a minute to appear.
	ExpiredLastHour   int64 `json:"expired_last_hour"`
	CancelledLastHour int64 `json:"cancelled_last_hour"`
	Forecast
	LastError string       `json:"last_error,omitempty"`
	Pause     *store.Pause `json:"pause"`           // null unless the receiver itself is paused
	Flow      *Flow        `json:"flow,omitempty"`  // the order and the limits in force
	Waits     *Waits       `json:"waits,omitempty"` // only with keys or limits
}

// Forecast says how fast a receiver works, and when it will be done.
type Forecast struct {
	// InPerMinute is null until relays have counted the deliveries twice.
	InPerMinute   *float64 `json:"in_per_minute"`
	DonePerMinute float64  `json:"done_per_minute"` // successful deliveries
	// DoneIn is when nothing will wait at these rates, and each retry has had its next attempt. It is 0 if that is unknown.
	DoneIn float64 `json:"done_in_seconds"`
	// State is why there is no DoneIn: grows, down, paused, blocked or the kind of a problem. It is
	// empty if the receiver works.
	State string `json:"state"`
}

// Waits says why the due deliveries of a receiver with keys or limits wait.
type Waits struct {
	// Reason is rate, concurrency, order or deferred. It is empty if more workers would help.
	Reason      string       `json:"reason,omitempty"`
	Limited     int64        `json:"limited"`                // deliveries that wait for this reason
	Text        string       `json:"text,omitempty"`         // the reason, as one sentence
	Blocked     int64        `json:"blocked"`                // deliveries behind failed ones
	BlockedKeys []BlockedKey `json:"blocked_keys,omitempty"` // at most five, the oldest first
	Paused      int64        `json:"paused,omitempty"`       // deliveries of paused keys
	PausedKeys  []KeyPause   `json:"paused_keys,omitempty"`  // by key
	// by turn, share, running, order, failed, concurrency, rate, deferred and paused
	Keys map[string]int64 `json:"keys"`
}

// BlockedKey is an ordered key that waits until its failed delivery is retried or cancelled.
type BlockedKey struct {
	Target   string    `json:"target"`
	Delivery int64     `json:"delivery_id"`
	Behind   int64     `json:"behind"` // deliveries
	Since    time.Time `json:"since"`
}

func receiverOf(state *read.State, r *read.Receiver, outlook problem.Outlook) *Receiver {
	shown := &Receiver{
		Key: r.Key, Lane: r.Lane, Name: r.Name, AsynqQueue: stored.AsynqQueue(r.Key), RenamedTo: state.Renames[r.Key],
		Declared: r.Declared, Subscribed: r.Subscribed, Estimated: r.Estimated,
		Owed: r.Owed(), Waiting: r.Waiting, Unplanned: r.Unplanned, Scheduled: r.Scheduled, Running: r.Running,
		LostRuns: int64(len(r.LostRuns)), Hanging: int64(state.Hanging(r.Key)), Retrying: r.Retrying, Failed: r.Failed,
		Oldest: clock.EarliestSet(r.Oldest, r.UnplannedSince), LastError: cmp.Or(r.LastError, r.PlanError), Pause: r.Pause,
		Forecast: Forecast{
			InPerMinute: r.InPerMinute, DonePerMinute: r.DonePerMinute,
			DoneIn: outlook.DoneIn.Seconds(), State: outlook.State,
		},
	}
	lastHour := state.Outcomes(r, read.TallySpan)
	shown.ExpiredLastHour, shown.CancelledLastHour = lastHour.ExpiredDeliveries, lastHour.Cancelled
	isItsInbox := func(inbox read.Inbox) bool { return stored.InboxPrefix+inbox.Queue == r.Key }
	if !slices.ContainsFunc(state.Inboxes, isItsInbox) { // an Inbox cancels its copy of each message that it has passed on
		shown.CancelledLastHour += lastHour.Withdrawn
	}
	if !r.IsPaused() {
		shown.Ready = r.Ready
	}
	if r.Flow != nil {
		shown.Flow, shown.Waits = flowOf(r.Flow.Rules), waitsOf(r, outlook.Claims)
	}
	for _, c := range r.TaskTypes {
		shown.TaskTypes = append(shown.TaskTypes, TaskType{
			Type: c.Type, Waiting: c.Waiting, Scheduled: c.Scheduled, Running: c.Running,
			Retrying: c.Retrying, Failed: c.Failed,
		})
	}
	return shown
}

func waitsOf(r *read.Receiver, withLimit bool) *Waits {
	w := &Waits{Blocked: r.Waits.Blocked, Paused: r.Waits.Paused, Keys: map[string]int64{}}
	if withLimit {
		w.Reason, w.Limited, w.Text = string(r.Waits.Reason), r.Waits.Limited, r.Waits.Text
	}
	for reason, keys := range r.Flow.Keys {
		w.Keys[string(reason)] = keys
	}
	for _, key := range r.Waits.BlockedKeys {
		w.BlockedKeys = append(w.BlockedKeys, BlockedKey(key))
	}
	for _, pause := range r.Waits.PausedKeys {
		w.PausedKeys = append(w.PausedKeys, KeyPause(pause))
	}
	return w
}
