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
// run works on jobs until ctx is cancelled, the client stops or the worker fails. Like Stop, it then waits for your own jobs
// without cancelling them, and you can call the client's StopAndCancel if that takes too long. You can only call run once.
//
// In receivers, only Store is required. Your queues and timeouts stay as they are, and JobTimeout doesn't apply to
// receivers. The queue of each lane gets Slots as its MaxWorkers, unless config lists it. NewClient adds a worker to
// config.Workers, so don't use those for another client.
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
		joined.Queues[queue] = river.QueueConfig{MaxWorkers: receivers.Slots}
	}
	maps.Copy(joined.Queues, own)
	if err := river.AddWorkerSafely(joined.Workers, &deliveryWorker{worker: w}); err != nil {
		return nil, nil, fmt.Errorf("river: %w: remove your own worker for it, and give each client its own Workers", err)
	}
	if client, err = river.NewClient(driver, &joined); err != nil {
		return nil, nil, err
	}
	consume := func(ctx context.Context) error {
		lasting := context.WithoutCancel(ctx) // River cancels the running jobs when the context of Start ends
		if err := client.Start(lasting); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
		case <-client.Stopped():
		}
		return client.Stop(lasting)
	}
	return client, func(ctx context.Context) error { return w.Run(ctx, consume) }, nil
}

type deliveryArgs struct{ waybill.Message }

func (deliveryArgs) Kind() string { return kind }

type deliveryWorker struct {
	river.WorkerDefaults[deliveryArgs]
	worker *guest.Worker
}

func (w *deliveryWorker) Work(ctx context.Context, job *river.Job[deliveryArgs]) error {
	return w.worker.Deliver(ctx, job.Args.Message)
}

// Timeout never interrupts a receiver, but keeps River from warning about a stuck job after the client's JobTimeout. It is
// finite, because River doesn't clean up the job of a killed process before its timeout is over.
func (*deliveryWorker) Timeout(*river.Job[deliveryArgs]) time.Duration { return time.Hour }
