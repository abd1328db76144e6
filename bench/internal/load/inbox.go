package load

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/waybill-go/waybill/bench/internal/system"
)

// Consume measures a backlog in RabbitMQ, from the arrival of the first message to the end of the last job. Drain would
// begin with the first job, and so leave out what an Inbox has stored by then.
// It fails unless each order is booked once.
func (l Load) Consume(ctx context.Context, s system.System) (Sample, error) {
	return l.measure(ctx, func(ctx context.Context, r *run) (Sample, error) {
		first, jobs := sync.OnceValue(time.Now), newCountdown(l.Jobs)
		r.env.Receive = func([]byte) { first() }
		r.env.AMQP = l.AMQP      // only the database is far away
		r.network.delay.Store(0) // until the backlog is there
		app, err := r.open(ctx, s, jobs.count)
		if err != nil {
			return nil, err
		}
		if err := r.env.Publish(ctx, l.Jobs, l.order); err != nil {
			return nil, err
		}
		r.network.delay.Store(int64(l.Delay))
		sample, err := r.sample(ctx, func() (time.Duration, error) {
			if err := during(ctx, app.Serve, jobs.wait); err != nil {
				return 0, err
			}
			return jobs.endedAt.Sub(first()), nil
		})
		if err != nil {
			return nil, err
		}
		return sample, r.checkBookings(ctx)
	})
}

func (r *run) checkBookings(ctx context.Context) error {
	var rows, orders int
	err := r.env.Pool.QueryRow(ctx, "SELECT count(*), count(DISTINCT order_id) FROM bookings").Scan(&rows, &orders)
	if err == nil && (rows != r.Jobs || orders != r.Jobs) {
		return fmt.Errorf("%d of %d orders are booked, in %d rows", orders, r.Jobs, rows)
	}
	return err
}

// LargePayloads returns lists of order lines with that many bytes each. Their values are random, because a repeated text
// would compress far better than real data does.
func LargePayloads(size int) []json.RawMessage {
	random := rand.New(rand.NewPCG(1, 1))
	payloads := make([]json.RawMessage, 16)
	for i := range payloads {
		text := []byte("[")
		for len(text) < size {
			text = fmt.Appendf(text, `{"sku":"%016x","quantity":%d,"cents":%d,"description":"article %d in the size %d"},`,
				random.Uint64(), 1+random.IntN(9), random.IntN(100_000), random.IntN(10_000), random.IntN(50))
		}
		text[len(text)-1] = ']'
		payloads[i] = text
	}
	return payloads
}
