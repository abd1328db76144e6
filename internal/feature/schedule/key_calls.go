package schedule

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/base/panics"
)

// keyCalls calls the function of a schedule with keys. The function may take 10 seconds, but its page holds locks and the
// other keys are waiting. So a page only waits briefly for each call before it starts the next one. A call that outlasts
// its page continues on its own, and its row is put off so that other relays leave it alone. Once it has ended, the next
// page locks that row by its key. A key gets no further call until the last one has returned.
type keyCalls struct {
	function func(key string, at time.Time) (any, error)
	byKey    map[string]*keyCall
}

const (
	headStart = 25 * time.Millisecond // of a call, before the next one starts
	// maxRunning keeps a function from swamping whatever has made it slow. Calls that have timed out don't count.
	maxRunning = 100
)

type keyCall struct {
	at, began time.Time
	collected bool // a page has had the result or the timeout

	done  chan struct{} // closed once the fields below are set
	event any
	err   error
}

func (call *keyCall) isDone() bool {
	select {
	case <-call.done:
		return true
	default:
		return false
	}
}

func (call *keyCall) isRunning() bool { return !call.isDone() && time.Since(call.began) < timeout }

// open returns how many calls are running, and the keys of those that have ended and still need a page.
func (c *keyCalls) open() (running int, ended []string) {
	for key, call := range c.byKey {
		if call.isRunning() {
			running++
		} else if !call.collected {
			ended = append(ended, key)
		}
	}
	slices.Sort(ended) // so that a page of one row gets the same row again
	return running, ended
}

// start calls the function and waits for a while, unless the key already has a call.
func (c *keyCalls) start(ctx context.Context, key string, at time.Time, wait time.Duration) {
	if last := c.byKey[key]; last != nil {
		if hasResult := !last.collected && last.at.Equal(at); hasResult || !last.isDone() {
			return
		}
	}
	call := &keyCall{at: at, began: time.Now(), done: make(chan struct{}), err: errEndedGoroutine}
	c.byKey[key] = call
	go func() {
		defer close(call.done)
		defer panics.Catch(&call.err)
		call.event, call.err = c.function(key, at)
	}()
	select {
	case <-call.done:
	case <-time.After(wait):
	case <-ctx.Done():
	}
}

// errStillRuns is no failure of the key.
var errStillRuns = errors.New("its function is still running")

// result follows start.
func (c *keyCalls) result(key string, at time.Time) (any, error) {
	switch call := c.byKey[key]; {
	case call.isDone() && call.at.Equal(at):
		call.collected = true
		return call.event, call.err
	case call.isDone() || time.Since(call.began) < timeout:
		return nil, errStillRuns
	default:
		call.collected = true
		return nil, errHangs
	}
}

// keepResults replaces endPage after a rollback.
func (c *keyCalls) keepResults(steps []*keyStep) {
	for _, s := range steps {
		if call := c.byKey[s.row.Key]; call != nil {
			call.collected = false
		}
	}
}

// endPage also gives up the ended calls whose rows the page couldn't lock. Those keys get a new call if they are still due.
func (c *keyCalls) endPage(ended []string) {
	for _, key := range ended {
		if call := c.byKey[key]; !call.isRunning() {
			call.collected = true
		}
	}
	maps.DeleteFunc(c.byKey, func(_ string, call *keyCall) bool { return call.collected && call.isDone() })
}
