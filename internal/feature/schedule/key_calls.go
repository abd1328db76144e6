package schedule

import (
	"context"
	"errors"
	"maps"
	"time"

	"github.com/waybill-go/waybill/internal/base/panics"
)

// keyCalls calls the function of a schedule with keys. The function may take 10 seconds, but its page holds locks and the
// other keys are waiting. So the page only waits briefly. A slower call continues on its own, and a later page collects
// its result. A key gets no further call until the last one has returned.
type keyCalls struct {
	function func(key string, at time.Time) (any, error)
	byKey    map[string]*keyCall
}

type keyCall struct {
	at, began time.Time
	collected bool

	done  chan struct{} // closed once the fields below are set
	event any
	err   error
}

// errStillRuns is no failure of the key.
var errStillRuns = errors.New("its function is still running")

// event returns the result for a key and a time. It only waits for a call that it has started itself.
func (c *keyCalls) event(ctx context.Context, key string, at time.Time, wait time.Duration) (any, error) {
	call := c.byKey[key]
	if call == nil || call.isStale() || (call.isDone() && !call.at.Equal(at)) {
		call = c.start(key, at)
		select {
		case <-call.done:
		case <-time.After(wait):
		case <-ctx.Done():
		}
	}
	switch {
	case call.isDone() && call.at.Equal(at):
		call.collected = true
		return call.event, call.err
	case time.Since(call.began) >= timeout:
		return nil, errHangs
	}
	return nil, errStillRuns
}

func (c *keyCalls) start(key string, at time.Time) *keyCall {
	call := &keyCall{at: at, began: time.Now(), done: make(chan struct{}), err: errEndedGoroutine}
	c.byKey[key] = call
	go func() {
		defer close(call.done)
		defer panics.Catch(&call.err)
		if call.event, call.err = c.function(key, at); time.Since(call.began) > timeout {
			call.event, call.err = nil, errHangs
		}
	}()
	return call
}

func (call *keyCall) isDone() bool {
	select {
	case <-call.done:
		return true
	default:
		return false
	}
}

// isStale is true for a result that came too late, or that is left because another process has fired the key.
func (call *keyCall) isStale() bool { return call.isDone() && time.Since(call.began) > retryAfterError }

// forget is for the end of a page.
func (c *keyCalls) forget() {
	maps.DeleteFunc(c.byKey, func(_ string, call *keyCall) bool { return call.collected || call.isStale() })
}
