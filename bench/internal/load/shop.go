package load

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/waybill-go/waybill/bench/internal/system"
)

const (
	warmUp = 200 // tasks before a measurement, so that connections are open and statements are prepared
	// afterwork is the time that a system gets for its last acks and deletes, which belong to the costs.
	afterwork = 250 * time.Millisecond
	// QuickCheck replaces Asynq's sleep of 0.5 to 1.5 s after an empty poll, which would decide a short run.
	QuickCheck = 50 * time.Millisecond
	// largestBacklog pauses the writers, so that they cannot take the processors away from the delivery for long.
	largestBacklog = 1000
)

// shop is a running outbox whose tasks are followed from the business transaction to the handler.
type shop struct {
	*run
	app    system.Instance
	ledger *ledger
}

// RandomArrivals measures the costs and the latency at steadyRate. Customers arrive at random, because a regular pace
// could fall in step with a system's polls, but they arrive at the same times for every system.
func (l Load) RandomArrivals(ctx context.Context, s system.System) (Sample, error) {
	l.Jobs = max(1, int(l.Length.Seconds()*steadyRate))
	random, times := rand.New(rand.NewPCG(1, 1)), make([]time.Duration, l.Jobs)
	for i := range times {
		times[i] = time.Duration(random.Int64N(int64(l.Length)))
	}
	slices.Sort(times)
	return l.inShop(ctx, s, 0, func(ctx context.Context, s *shop) (Sample, error) {
		var latencies []time.Duration
		sample, err := s.sample(ctx, func() (took time.Duration, err error) {
			latencies, took, err = s.deliver(ctx, func() error { return s.placeAt(ctx, times) })
			sleep(ctx, afterwork)
			return took, err
		})
		if err != nil {
			return nil, err
		}
		delete(sample, Rate)
		sample[P50], sample[P99] = percentiles(latencies)
		return sample, nil
	})
}

// FullSpeed measures the rate and the costs while the writers work as fast as the system delivers.
func (l Load) FullSpeed(ctx context.Context, s system.System) (Sample, error) {
	return l.inShop(ctx, s, QuickCheck, func(ctx context.Context, s *shop) (Sample, error) {
		return s.sample(ctx, func() (time.Duration, error) {
			end := time.Now().Add(l.Length)
			more := func() bool {
				for s.ledger.missing() >= largestBacklog && time.Now().Before(end) {
					time.Sleep(10 * time.Millisecond)
				}
				return time.Now().Before(end)
			}
			latencies, took, err := s.deliver(ctx, func() error { return write(ctx, more, s.place) })
			s.Jobs = max(1, len(latencies))
			sleep(ctx, afterwork)
			return took, err
		})
	})
}

// inShop calls f when the system is running and warm. A taskCheck of 0 is Asynq's default.
func (l Load) inShop(
	ctx context.Context, s system.System, taskCheck time.Duration, f func(context.Context, *shop) (Sample, error),
) (Sample, error) {
	return l.interpolating().measure(ctx, func(ctx context.Context, r *run) (sample Sample, err error) {
		r.env.TaskCheck = taskCheck
		err = r.runShop(ctx, s, func(ctx context.Context, s *shop) error {
			if _, err := s.deliverN(ctx, warmUp); err != nil {
				return err
			}
			sleep(ctx, afterwork)
			sample, err = f(ctx, s)
			return err
		})
		return sample, err
	})
}

// interpolating saves MySQL a round trip for each statement with parameters, as a team that watches its costs would.
func (l Load) interpolating() Load {
	l.MySQL = withParameter(l.MySQL, "interpolateParams=true")
	return l
}

// runShop serves the system until f has returned.
func (r *run) runShop(ctx context.Context, sys system.System, f func(context.Context, *shop) error) (err error) {
	s := &shop{run: r, ledger: newLedger()}
	r.env.Acks = true
	r.env.Receive = s.ledger.receive
	if s.app, err = r.open(ctx, sys, func() {}); err != nil {
		return err
	}
	return during(ctx, s.app.Serve, func(ctx context.Context) error { return f(ctx, s) })
}

// deliver waits for the tasks of the orders that place commits. took is the time until the last one has arrived.
func (s *shop) deliver(ctx context.Context, place func() error) (latencies []time.Duration, took time.Duration, err error) {
	began := time.Now()
	if err := place(); err != nil {
		return nil, 0, err
	}
	latencies, last, err := s.ledger.await(ctx)
	return latencies, last.Sub(began), err
}

// deliverN delivers n tasks at full speed.
func (s *shop) deliverN(ctx context.Context, n int) (time.Duration, error) {
	_, took, err := s.deliver(ctx, func() error { return write(ctx, upTo(n), s.place) })
	return took, err
}

// placeAt begins a transaction at each of the sorted times, whether or not the earlier ones have ended.
func (s *shop) placeAt(ctx context.Context, times []time.Duration) error {
	group, ctx := errgroup.WithContext(ctx)
	began := time.Now()
	for _, at := range times {
		sleep(ctx, time.Until(began.Add(at)))
		group.Go(func() error { return s.place(ctx) })
	}
	return group.Wait()
}

func (s *shop) place(ctx context.Context) error {
	began := time.Now()
	id, err := s.placeOrder(ctx, s.app)
	if err == nil {
		s.ledger.commit(id, began)
	}
	return err
}
