// Package background runs the goroutines that belong to a relay, a worker or one of their parts.
package background

import (
	"context"
	"sync"
)

// Start runs each function in its own goroutine. stop ends their context and waits for them.
func Start(ctx context.Context, all ...func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	for _, run := range all {
		running.Go(func() { run(ctx) })
	}
	return func() {
		cancel()
		running.Wait()
	}
}
