package shop

import (
	"context"
	"os"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"golang.org/x/sync/errgroup"

	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/worker"
)

// Slots is how many deliveries of one lane the consumer can run at a time.
const Slots = 10

// Consumer passes the messages of the queues to the worker until ctx ends.
type Consumer func(ctx context.Context, w *worker.Worker, queues []string) error

// WithWorker runs Waybill's worker beside a consumer. Both stop when ctx ends, or when one of them fails.
func WithWorker(ctx context.Context, pool *pgxpool.Pool, consume Consumer) error {
	st, err := postgres.Open(ctx, pool, Registry(), postgres.Options{Namespace: os.Getenv("WAYBILL_NAMESPACE")})
	if err != nil {
		return err
	}
	w, err := worker.New(worker.Config{Store: st, Lanes: Lanes, Slots: Slots, Unlimited: true, Drain: 5 * time.Second})
	if err != nil {
		return err
	}
	var queues []string
	for _, lane := range Lanes {
		queues = append(queues, st.Info().Queue(lane))
	}
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return w.Run(ctx) })
	group.Go(func() error { return consume(ctx, w, queues) })
	return group.Wait()
}
