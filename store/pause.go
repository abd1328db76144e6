package store

import (
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/input"
)

// Pause stops the claims and the takes of a lane, or of one receiver in whichever lane it is.
type Pause struct {
	Lane     string        `json:"lane" dashboard:"show"`
	Receiver string        `json:"receiver,omitempty" dashboard:"show"` // empty: the whole lane
	Until    time.Time     `json:"until,omitzero"`                      // zero: until it is resumed
	Left     time.Duration `json:"-"`                                   // until then, when it was read
	By       string        `json:"by" dashboard:"show"`
	Reason   string        `json:"reason" dashboard:"hide"`
	Since    time.Time     `json:"since"`
	Cause    string        `json:"cause,omitempty" dashboard:"show"`
	// AsynqQueue is set by package ops for a pause that is not in the store: Asynq's tools have paused this queue.
	AsynqQueue string `json:"asynq_queue,omitempty" dashboard:"show"`
}

// Paused reports whether one of the pauses concerns a receiver.
func Paused(pauses []Pause, receiver *waybill.Receiver) bool {
	return slices.ContainsFunc(pauses, func(p Pause) bool {
		return p.Receiver == receiver.Key || (p.Receiver == "" && p.Lane == receiver.Lane)
	})
}

// Cause is why a worker paused a receiver. It is empty for a pause by an operator.
const (
	Throttled   = "throttled"   // a receiver asked to be deferred
	SlotsHeld   = "slots_held"  // the receiver held the slots of others
	Quarantined = "quarantined" // the receiver seems to crash its workers
)

// PauseRequest asks for a pause.
type PauseRequest struct {
	Lane     string
	Receiver string        // empty: the whole lane
	For      time.Duration // zero: until it is resumed
	By       string
	Reason   string
	Cause    string
	Replace  bool // end a pause that is in force, even if it would last longer
}

// Check refuses what no store can write.
func (p PauseRequest) Check() error {
	if p.Lane == "" {
		return input.Errorf("pause: name a lane")
	}
	if p.For < 0 {
		return input.Errorf("pause lane %s for %s: the time is negative", p.Lane, p.For)
	}
	return nil
}
