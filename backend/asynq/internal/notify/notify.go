// Package notify receives the notifications with which relays announce new tasks, for the Backend and the Outbox alike.
//
// A subscription only reads, so it stays open and silent if its server freezes or its route disappears, even after
// Sentinel has moved all other connections to a new primary. go-redis sends pings, but only checks that it could write
// them. So this package sends its own, and subscribes again if one isn't answered.
package notify

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill/backend/asynq/internal/layout"
	"github.com/waybill-go/waybill/internal/base/clock"
)

const (
	subscribeTimeout = 2 * time.Second
	// pingAfter is how long a subscription may be silent, and then how long the answer to its ping may take. Giving up
	// on a server that is only slow costs no more than a connection and a poll.
	pingAfter = 3 * time.Second

	reconnectPause = 100 * time.Millisecond // as in go-redis
	refusedPause   = 5 * time.Second        // for a Redis or a proxy that may never allow subscriptions
)

// Listener has the functions that Listen calls, one at a time. They must not block.
type Listener struct {
	// Subscribed reports that a subscription has begun or ended. Notifications may have been missed before it began.
	Subscribed func(active bool)
	Enqueued   func(queue string)
	// Failed reports why Listen couldn't subscribe. It keeps trying.
	Failed func(error)
}

// Listen keeps a subscription until ctx ends.
func (l Listener) Listen(ctx context.Context, client redis.UniversalClient) {
	for hasWorked := false; ctx.Err() == nil; {
		err := l.subscribe(ctx, client)
		if err != nil && ctx.Err() == nil {
			l.Failed(err)
		}
		if hasWorked = hasWorked || err == nil; hasWorked && !isAnswer(err) {
			clock.Sleep(ctx, reconnectPause)
		} else {
			clock.Sleep(ctx, refusedPause)
		}
	}
}

// subscribe returns an error if Redis doesn't confirm the subscription, and otherwise nil once that has ended.
func (l Listener) subscribe(ctx context.Context, client redis.UniversalClient) error {
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, giveUp := context.WithCancel(ctx)
	defer giveUp()
	limited, cancel := context.WithTimeout(ctx, subscribeTimeout)
	defer cancel()
	subscription := client.Subscribe(limited, layout.EnqueuedChannel)
	watching.Go(func() {
		<-ctx.Done()
		subscription.Close() // nothing else interrupts a read
	})
	if _, err := subscription.ReceiveTimeout(limited, subscribeTimeout); err != nil {
		return err
	}
	l.Subscribed(true)
	defer l.Subscribed(false)

	heard := clock.NewSignal()
	watching.Go(func() {
		defer giveUp()
		for hears(ctx, heard) || (ctx.Err() == nil && subscription.Ping(ctx) == nil && hears(ctx, heard)) {
		}
	})
	for {
		event, err := subscription.Receive(ctx)
		if err != nil && !isAnswer(err) { // a Redis that refuses a ping is still there
			return nil
		}
		heard.Send()
		switch event := event.(type) {
		case *redis.Subscription: // go-redis has replaced the connection by itself
			l.Subscribed(true)
		case *redis.Message:
			l.Enqueued(event.Payload)
		}
	}
}

// hears reports whether anything arrives within pingAfter.
func hears(ctx context.Context, heard clock.Signal) bool {
	select {
	case <-heard:
		return true
	case <-ctx.Done():
	case <-time.After(pingAfter):
	}
	return false
}

// isAnswer reports whether an error comes from Redis itself, rather than from the connection.
func isAnswer(err error) bool {
	_, ok := errors.AsType[redis.Error](err)
	return ok
}
