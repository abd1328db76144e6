// Package inboxes has the state of the RabbitMQ Inboxes that run in this process. The readiness check and the metrics read
// it here, so that they don't have to be given the Inboxes or to link RabbitMQ's client. Heartbeats pass it on to the status.
package inboxes

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/store"
)

// The values of store.InboxState.Activity.
const (
	Reading = "reading"
	Standby = "standby" // another consumer has the queue, and only one may read at a time
	Failing = "failing" // it can't read or can't store, or hasn't connected yet
)

// Outcome is what has become of a message.
type Outcome int

const (
	Stored Outcome = iota
	Copy
	Cancelled
	SetAside
	outcomes
)

var outcomeNames = [outcomes]string{"stored", "copy", "cancelled", "set_aside"}

// Inbox is the state of one Inbox. It is safe for concurrent use.
type Inbox struct {
	counts [outcomes]atomic.Int64

	mu    sync.Mutex
	state store.InboxState
}

type running struct {
	mu  sync.Mutex
	all []*Inbox
}

// Start adds an Inbox to a store's, until stop is called.
func Start(st store.Store, queue string) (inbox *Inbox, stop func()) {
	inbox = &Inbox{state: store.InboxState{Queue: queue}}
	inbox.Set(Failing, errors.New("it hasn't connected yet"))
	r := sqldb.Remembered[running](st.Tables())
	r.mu.Lock()
	defer r.mu.Unlock()
	r.all = append(r.all, inbox)
	return inbox, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.all = slices.DeleteFunc(r.all, func(other *Inbox) bool { return other == inbox })
	}
}

// Of returns the Inboxes that are running with a store.
func Of(st store.Store) []*Inbox {
	r := sqldb.Remembered[running](st.Tables())
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.all)
}

// Check returns why Inboxes are failing. One on standby isn't, or a rolling deploy would wait for ever.
func Check(st store.Store) error {
	var all []error
	for _, inbox := range Of(st) {
		if state := inbox.State(); state.Activity == Failing {
			all = append(all, fmt.Errorf("inbox of queue %s: %s", state.Queue, state.Error))
		}
	}
	return errors.Join(all...)
}

// State returns a copy.
func (i *Inbox) State() store.InboxState {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.state
}

// Set reports whether the activity or its error has changed.
func (i *Inbox) Set(activity string, err error) (hasChanged bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	before := i.state
	if activity != before.Activity {
		i.state.Since = time.Now().UTC()
	}
	i.state.Activity, i.state.Error = activity, textOf(err)
	return i.state != before
}

// SetStuck notes the event of a message that keeps failing at the front of the line, or 0. It reports whether that is news.
func (i *Inbox) SetStuck(event int64, err error) (hasChanged bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	hasChanged = event != i.state.StuckEvent
	i.state.StuckEvent, i.state.StuckError = event, textOf(err)
	return hasChanged
}

func textOf(err error) string {
	if err == nil {
		return ""
	}
	return stored.CleanText(err.Error())
}

// Count adds a message.
func (i *Inbox) Count(outcome Outcome) { i.counts[outcome].Add(1) }

// Counts returns how many messages have had each outcome, by its name.
func (i *Inbox) Counts() map[string]int64 {
	counts := map[string]int64{}
	for outcome, name := range outcomeNames {
		counts[name] = i.counts[outcome].Load()
	}
	return counts
}
