package river

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/connect/guest"
	"github.com/waybill-go/waybill/internal/flow/share"
	"github.com/waybill-go/waybill/worker"
)

// NewClient replaces river.NewClient, and returns your own River client, with Waybill's receivers beside your jobs. Call
// run instead of the client's Start and Stop. You still need a relay for each lane, with the same schema as your client.
//
// run works on jobs until ctx is cancelled, the client has stopped or the worker fails. Receivers then get their Drain. Like
// Stop, run waits for your own jobs without cancelling them, but returns an error after RescueStuckJobsAfter. If a receiver
// ignores its cancellation, run cancels your jobs too, and returns an error within seconds. Exit the process after an error.
// You can only call run once.
//
// If your jobs take too long, call the client's StopAndCancel. It cancels them, while receivers still get their Drain. The
// client's Stop doesn't start the Drain, and waits for receivers as it does for any job.
//
// In receivers, only Store is required. Your queues and timeouts stay as they are, and JobTimeout doesn't apply to
// receivers. Unless config lists it, the queue of each lane gets Slots as its MaxWorkers, and the shortest FetchCooldown,
// because with River's default each slot could only start 10 runs a second. NewClient adds a worker to config.Workers, so
// don't use those for another client.
func NewClient[TTx any](
	driver riverdriver.Driver[TTx], config *river.Config, receivers worker.Config,
) (client *river.Client[TTx], run func(ctx context.Context) error, err error) {
	receivers.Slots = cmp.Or(receivers.Slots, share.DefaultSlots)
	w, err := guest.New(receivers)
	if err != nil {
		return nil, nil, fmt.Errorf("river: %w", err)
	}
	joined := *cmp.Or(config, &river.Config{})
	own := joined.Queues
	joined.Queues, joined.Workers = map[string]river.QueueConfig{}, cmp.Or(joined.Workers, river.NewWorkers())
	for _, queue := range w.Queues {
		joined.Queues[queue] = river.QueueConfig{MaxWorkers: receivers.Slots, FetchCooldown: river.FetchCooldownMin}
	}
	maps.Copy(joined.Queues, own)
	hardStop, onHardStop := context.WithCancel(context.Background())
	if err := river.AddWorkerSafely(joined.Workers, &deliveryWorker{worker: w, onHardStop: onHardStop}); err != nil {
		return nil, nil, fmt.Errorf("river: %w: remove your own worker for it, and give each client its own Workers", err)
	}
	if client, err = river.NewClient(driver, &joined); err != nil {
		return nil, nil, err
	}
	stuckAfter := cmp.Or(joined.RescueStuckJobsAfter, max(joined.JobTimeout, 0)+time.Hour) // as in River
	consume := func(ctx context.Context, abort <-chan struct{}) error {
		// River cancels the running jobs when the context of Start ends.
		if err := client.Start(context.WithoutCancel(ctx)); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return stopClient(ctx, client, abort, stuckAfter)
		case <-client.Stopped():
			return nil
		}
	}
	return client, func(ctx context.Context) error {
		ctx, stop := context.WithCancel(ctx)
		defer stop()
		defer context.AfterFunc(hardStop, stop)()
		return w.Run(ctx, consume)
	}, nil
}

// stopClient doesn't wait inside River's calls, because those hold a mutex that would make the program's own StopAndCancel
// miss its deadline. With a context that has ended they only begin the stop, though they may first wait for that mutex.
func stopClient[TTx any](ended context.Context, client *river.Client[TTx], abort <-chan struct{}, limit time.Duration) error {
	go func() { _ = client.Stop(ended) }()
	for timeout := time.After(limit); ; {
		select {
		case <-client.Stopped():
			return nil
		case <-abort:
			abort = nil
			go func() { _ = client.StopAndCancel(ended) }()
		case <-timeout:
			return fmt.Errorf("river: jobs are still running %s after the stop: exit the process, and River will rescue them", limit)
		}
	}
}

type deliveryArgs struct{ waybill.Message }

func (deliveryArgs) Kind() string { return kind }

type deliveryWorker struct {
	river.WorkerDefaults[deliveryArgs]
	worker     *guest.Worker
	onHardStop func()
}

func (w *deliveryWorker) Work(ctx context.Context, job *river.Job[deliveryArgs]) error {
	defer context.AfterFunc(ctx, func() {
		// This is the only sign of StopAndCancel, and River doesn't export the error. Other causes only concern this job.
		if context.Cause(ctx).Error() == "stop initiated" {
			w.onHardStop()
		}
	})()
	return w.worker.Deliver(ctx, job.Args.Message)
}

// Timeout never interrupts a receiver, but keeps River from warning about a stuck job after the client's JobTimeout. It is
// finite, because River doesn't clean up the job of a killed process before its timeout is over.
func (*deliveryWorker) Timeout(*river.Job[deliveryArgs]) time.Duration { return time.Hour }
