package backend

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/optional"
	"github.com/waybill-go/waybill/internal/engine/ability"
	"github.com/waybill-go/waybill/internal/feature/heartbeat"
)

// FailoverOptions are optional properties of Failover.
type FailoverOptions struct {
	// Limit is how long to wait for the first queue to respond before switching to the second. Defaults to 1s.
	Limit  time.Duration
	Logger *slog.Logger
}

const (
	probesPerLimit = 4           // of all relays together
	steadyLimits   = 10          // how long the first queue has to work before it is used again
	longestSteady  = 600         // limits, if it fails each time
	checkTimeout   = time.Second // of a queue that the other one can replace
)

// Failover combines two queues, so that deliveries continue on the second while the first is down or slow. Choose two
// servers that won't fail together. It switches back once the first has been responding quickly for ten times
// [FailoverOptions.Limit], and waits longer if that queue failed again soon after the last switch.
//
// Deliveries may start in a different order, even when both queues are working. If your relays run without their
// window, messages in the first queue have to wait for their queue lease to expire. River has to be reachable when a
// process starts, even if it is only the second queue.
//
// Consume reads both queues, with up to slots messages of each, because a worker limits its
// runs itself. Without backend.Depther in the first queue, only a failed Enqueue shows that
// it does not work. A queue with backend.Limiter cannot be one of the two. If River is the first
// queue, relays claim and enqueue in two transactions instead of one.
//
// It panics if you pass more than one FailoverOptions.
func Failover(first, second TaskBackend, opts ...FailoverOptions) TaskBackend {
	options, err := optional.One(opts)
	if err != nil {
		panic(err)
	}
	if options.Limit <= 0 {
		options.Limit = time.Second
	}
	f := &failover{
		first:     first,
		second:    second,
		limit:     options.Limit,
		log:       cmp.Or(options.Logger, slog.Default()),
		watchers:  map[*func(error)]bool{},
		probing:   make(chan struct{}, 1),
		reporting: make(chan struct{}, 1),
	}
	f.use, f.leave = context.WithCancelCause(context.Background())
	return f
}

// failover has one state, the context use. It lives while messages go to the first queue, and each request
// to that queue ends with it. So one failure ends all requests at once, and its cause is the reason for the
// fallback. A first queue that alternately works and fails would move the waiting messages each time. So it
// has to work for the time steady before it is used again, and that time doubles after each quick failure.
type failover struct {
	first, second TaskBackend
	limit         time.Duration
	log           *slog.Logger
	warned        atomic.Bool
	probing       chan struct{} // is full while a call of Watch is probing
	reporting     chan struct{} // is full while a Consume asks the first queue

	mu       sync.Mutex
	use      context.Context // of the first queue; its cause is why the second one is used
	leave    context.CancelCauseFunc
	usedAt   time.Time             // when messages went to the first queue again
	failedAt time.Time             // when it failed last
	steady   time.Duration         // how long it then has to work
	watchers map[*func(error)]bool // the functions of all calls of Watch
}

var (
	_ Switcher = (*failover)(nil)
	_ Depther  = (*failover)(nil)
	_ Checker  = (*failover)(nil)
)

// Enqueue sends the messages to the second queue if the first one fails, or failed in another
// request at the same time. They can be in both then, and their rows refuse the second copy.
func (f *failover) Enqueue(ctx context.Context, queue string, messages []waybill.Message) error {
	if f.reason() == nil {
		var answer error
		asking, cancel := f.untilSwitch(ctx)
		defer cancel()
		f.ask(asking, f.limit, func(ctx context.Context) error {
			answer = f.first.Enqueue(ctx, queue, messages)
			return failure(answer)
		})
		if failure(answer) == nil && f.reason() == nil {
			return answer
		}
	}
	return f.second.Enqueue(ctx, queue, messages)
}

// failure returns why the queue does not work. A queue that only refuses some messages works.
func failure(answer error) error {
	if partial, ok := errors.AsType[*EnqueueError](answer); ok {
		return partial.Err
	}
	return answer
}

// ask sends a request to the first queue, and records whether the answer came in time.
func (f *failover) ask(ctx context.Context, limit time.Duration, request func(context.Context) error) (works bool) {
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	began := time.Now()
	err := request(limited)
	if ctx.Err() != nil {
		return false // the caller did not wait
	}
	if time.Since(began) >= limit && (err == nil || errors.Is(err, context.DeadlineExceeded)) {
		err = fmt.Errorf("no answer within %s", limit)
	}
	f.observe(err)
	return err == nil
}

// observe switches to the second queue after an error of the first one, and back when there was
// none for a while.
func (f *failover) observe(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := time.Now()
	if err != nil {
		f.failedAt = now
	}
	switch down := context.Cause(f.use); {
	case down == nil && err != nil:
		f.log.Warn("the first queue does not work, messages go to the fallback", "error", err)
		if now.Sub(f.usedAt) > f.steady {
			f.steady = steadyLimits * f.limit
		} else { // a full Redis answers, but takes no message
			f.steady = min(2*f.steady, longestSteady*f.limit)
		}
		f.leave(err)
	case down != nil && now.Sub(f.failedAt) >= f.steady:
		f.log.Info("the first queue works again, so messages go to it")
		f.use, f.leave = context.WithCancelCause(context.Background())
		f.usedAt = now
	default:
		return
	}
	for switched := range f.watchers {
		(*switched)(err)
	}
}

// reason returns why the second queue is used, or nil while the first one is.
func (f *failover) reason() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return context.Cause(f.use)
}

// untilSwitch returns a context for a request to the first queue. One request that fails ends
// all others, because a relay has to continue.
func (f *failover) untilSwitch(ctx context.Context) (context.Context, context.CancelFunc) {
	f.mu.Lock()
	defer f.mu.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(f.use, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}

// Watch asks the first queue for its depth all the time, because messages can wait there
// while a relay has nothing to enqueue. Only one call probes at a time, so more lanes cost no more requests.
func (f *failover) Watch(ctx context.Context, queue string, switched func(reason error)) {
	f.mu.Lock()
	f.watchers[&switched] = true
	if down := context.Cause(f.use); down != nil {
		switched(down)
	}
	f.mu.Unlock()
	defer func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		delete(f.watchers, &switched)
	}()
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case f.probing <- struct{}{}:
			f.probe(ctx, queue)
			<-f.probing
		}
	}
}

// probe repeats its request until the queue answers, because other queues must not hide its failure.
func (f *failover) probe(ctx context.Context, queue string) {
	for works := false; !works && ctx.Err() == nil; {
		next := time.After(max(f.limit/probesPerLimit, time.Millisecond))
		limit := f.limit
		if f.reason() != nil {
			limit /= 2 // a queue that is nearly too slow must not be left and used again all the time
		}
		works = f.ask(ctx, limit, func(ctx context.Context) error {
			_, err := depthOf(ctx, f.first, queue)
			return err
		})
		select {
		case <-ctx.Done():
		case <-next:
		}
	}
}

// Consume reads both queues until ctx ends. Neither waits for the other.
func (f *failover) Consume(ctx context.Context, queue string, slots int, handle Handler) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var reporting sync.WaitGroup
	defer reporting.Wait()
	reporting.Go(func() { f.reportOutages(ctx, queue) })
	ended := make(chan error, 2)
	for _, one := range []TaskBackend{f.first, f.second} {
		go func() {
			defer stop() // retries cannot help, so the worker must end
			ended <- one.Consume(ctx, queue, slots, handle)
		}()
	}
	return errors.Join(<-ended, <-ended)
}

// Depth adds up the queues that are in use.
func (f *failover) Depth(ctx context.Context, queue string) (Depth, error) {
	second, err := depthOf(ctx, f.second, queue)
	if err != nil || f.reason() != nil {
		return second, err
	}
	ctx, cancel := f.untilSwitch(ctx)
	defer cancel()
	sum, err := depthOf(ctx, f.first, queue)
	if err != nil {
		return Depth{}, err
	}
	sum.Ready, sum.Running = add(sum.Ready, second.Ready), add(sum.Running, second.Running)
	if sum.Oldest == nil || (second.Oldest != nil && *second.Oldest > *sum.Oldest) {
		sum.Oldest = second.Oldest
	}
	return sum, nil
}

func depthOf(ctx context.Context, queue TaskBackend, name string) (Depth, error) {
	if depther := ability.Declared[Depther](queue); depther != nil {
		return depther.Depth(ctx, name)
	}
	return Depth{}, nil
}

// add returns nil if one of the numbers is unknown.
func add(a, b *int) *int {
	if a == nil || b == nil {
		return nil
	}
	return new(*a + *b)
}

// Check returns an error only if both queues fail, because one is enough to work.
func (f *failover) Check(ctx context.Context, queue string) error {
	limited, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	first := check(limited, f.first, queue)
	if first == nil { // only the warning depends on the second queue
		if f.warned.Load() {
			return nil
		}
		ctx, cancel = context.WithTimeout(ctx, checkTimeout)
		defer cancel()
	}
	second := check(ctx, f.second, queue)
	if first != nil && second != nil {
		return errors.Join(first, second)
	}
	if err := errors.Join(first, second); err != nil && !f.warned.Swap(true) {
		f.log.Warn("one of the two queues does not work", "queue", queue, "error", err)
	}
	return nil
}

func check(ctx context.Context, queue TaskBackend, name string) error {
	if checker := ability.Declared[Checker](queue); checker != nil {
		return checker.Check(ctx, name)
	}
	return nil
}

// Workers can lose the first queue while relays reach it. Workers report that in their heartbeats,
// and relays then call Divert.

// Divert counts as a failure of the first queue.
func (f *failover) Divert(reason error) { f.observe(reason) }

// reportOutages asks the first queue once per limit, until ctx ends. One Consume does that for all.
func (f *failover) reportOutages(ctx context.Context, queue string) {
	select {
	case f.reporting <- struct{}{}:
		defer func() { <-f.reporting }()
	case <-ctx.Done():
		return
	}
	ticker := time.NewTicker(f.limit)
	defer ticker.Stop()
	for failed := false; ; {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		limited, cancel := context.WithTimeout(ctx, f.limit)
		_, err := depthOf(limited, f.first, queue)
		cancel()
		if failed && ctx.Err() == nil { // a report lasts for a whole heartbeat, so one failure is not enough
			heartbeat.ReportFallback(ctx, err)
		}
		failed = err != nil
	}
}
