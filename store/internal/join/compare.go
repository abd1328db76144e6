package join

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/waybill-go/waybill/internal/storage/port"
)

const (
	waitForPlaces = 10 * time.Second
	// askForPlaces is longer, so that the question gets a connection when callers that fill a pool give up theirs.
	askForPlaces = time.Minute
)

// comparison has the places of two pools. They are read together, because a server's identity changes when it restarts.
type comparison struct {
	done       chan struct{}
	own, other port.Place
	err        error
}

// locate returns the places of the wrapper's pool and another one. They are only good for comparing with each other.
func (f *Finder) locate(ctx context.Context, pool port.Pool) (own, other port.Place, err error) {
	if f.hasOtherEngine(pool) { // no need to wait for a connection
		return port.Place{Engine: f.Pool.Engine()}, port.Place{Engine: pool.Engine()}, nil
	}
	c := f.comparisonWith(pool)
	select {
	case <-c.done:
		return c.own, c.other, c.err
	default: // only the first callers need a timer
	}
	select {
	case <-c.done:
		return c.own, c.other, c.err
	case <-ctx.Done():
		return own, other, context.Cause(ctx)
	case <-time.After(waitForPlaces):
		return own, other, fmt.Errorf("%w: no answer within %s: check that both pools, and any pooler, have a free connection",
			errCompare, waitForPlaces)
	}
}

func (f *Finder) hasOtherEngine(pool port.Pool) bool {
	own, other := f.Pool.Engine(), pool.Engine()
	return own != "" && other != "" && own != other
}

var errCompare = errors.New("it is from another pool, and the check whether both use the same database has failed")

// comparisonWith starts the comparison with a pool, unless it is under way or has succeeded.
func (f *Finder) comparisonWith(pool port.Pool) *comparison {
	if known, isKnown := f.comparisons.Load(pool); isKnown {
		return known.(*comparison)
	}
	stored, isKnown := f.comparisons.LoadOrStore(pool, &comparison{done: make(chan struct{})})
	c := stored.(*comparison)
	if !isKnown {
		go f.compare(pool, c)
	}
	return c
}

func (f *Finder) compare(pool port.Pool, c *comparison) {
	defer close(c.done)
	ctx, cancel := context.WithTimeout(context.Background(), askForPlaces)
	defer cancel()
	var err error
	c.own, err = f.Pool.Locate(ctx)
	if err == nil {
		c.other, err = pool.Locate(ctx)
	}
	if err != nil {
		c.err = fmt.Errorf("%w: %w", errCompare, err)
	}
	// A restart or a new setting between the two answers makes one server look like two, so ask again before the next refusal.
	isConclusive := c.own.DifferenceInSession(c.other) == "" || Compare(c.own, c.other) == OtherDatabase
	if err != nil || !isConclusive {
		f.comparisons.Delete(pool)
	}
}
