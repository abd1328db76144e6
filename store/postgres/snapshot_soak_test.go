//go:build soak

package postgres

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
)

// BenchmarkClaimsBesideAnOldSnapshot delivers 1,000 events per second for 4 minutes while
// another session keeps a snapshot open. Nothing can then remove the index entries of
// rows that were delivered, and claims must not become slower because of them:
//
//	go test -tags soak -run '^$' -bench OldSnapshot -v ./store/postgres
func BenchmarkClaimsBesideAnOldSnapshot(b *testing.B) {
	const length, edge = 4 * time.Minute, 20 * time.Second
	pool := newPool(b, services.Postgres(b), 8)
	migrate(b, pool)
	reg := waybill.NewRegistry("shop")
	reg.Add(waybill.Receiver{Key: "mail", Event: "*", Run: func(context.Context, *waybill.Delivery) error { return nil }})
	s, err := newStore(pool, reg)
	if err != nil {
		b.Fatal(err)
	}
	snapshot, err := pool.BeginTx(b.Context(), pgx.TxOptions{IsoLevel: pgx.RepeatableRead})
	if err != nil {
		b.Fatal(err)
	}
	defer snapshot.Rollback(context.Background())
	count(b, snapshot, "SELECT count(*) FROM waybill.delivery")

	began := time.Now()
	ctx, cancel := context.WithDeadline(b.Context(), began.Add(length))
	defer cancel()
	var firing sync.WaitGroup
	firing.Go(func() { fireSteadily(ctx, b, s) })
	var latencies []latency
	for ctx.Err() == nil {
		latencies = append(latencies, deliverOnce(b, s, began)...)
		time.Sleep(10 * time.Millisecond) // as a notified relay does
	}
	firing.Wait()

	first := quantiles(latencies, 0, edge)
	last := quantiles(latencies, length-edge, length)
	for from := time.Duration(0); from < length; from += edge {
		b.Logf("%4.0f s: p50 and p99 %s", from.Seconds(), quantiles(latencies, from, from+edge))
	}
	for i, name := range []string{"p50", "p99"} {
		if last[i] > 2*first[i] {
			b.Errorf("the %s of the last %s is %s, and that of the first is %s", name, edge, last[i], first[i])
		}
	}
}

// fireSteadily fires 10 events every 10 ms. Each carries the time.
func fireSteadily(ctx context.Context, b *testing.B, s *Store) {
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		events := make([]any, 10)
		payload, _ := json.Marshal(time.Now())
		for i := range events {
			events[i] = waybill.Event{Name: "tick", Payload: payload}
		}
		if _, err := s.FireAll(context.WithoutCancel(ctx), events...); err != nil {
			b.Error(err)
			return
		}
	}
}

// latency is the time from the fire to the take.
type latency struct{ at, took time.Duration }

// deliverOnce takes what is due through all steps.
func deliverOnce(b *testing.B, s *Store, began time.Time) (latencies []latency) {
	b.Helper()
	rows, err := s.Claim(b.Context(), store.ClaimRequest{Relay: "relay", Receivers: []string{"mail"}, Limit: 500, Lease: time.Minute})
	if err != nil {
		b.Fatal(err)
	}
	for batch := range slices.Chunk(rows, 100) {
		var messages []waybill.Message
		for _, row := range batch {
			messages = append(messages, row.Message)
		}
		taken, err := s.Take(b.Context(), waybill.TakeRequest{Worker: "worker", Messages: messages})
		if err != nil {
			b.Fatal(err)
		}
		var acks []store.Ack
		for _, d := range taken {
			var fired time.Time
			if err := json.Unmarshal(d.Event.Payload, &fired); err != nil {
				b.Fatal(err)
			}
			latencies = append(latencies, latency{at: fired.Sub(began), took: time.Since(fired)})
			acks = append(acks, store.Ack{Message: d.Claim(), Status: waybill.Succeeded})
		}
		if _, err := s.Ack(b.Context(), acks); err != nil {
			b.Fatal(err)
		}
	}
	return latencies
}

// quantiles returns the p50 and p99 of what was fired in a time.
func quantiles(latencies []latency, from, to time.Duration) [2]time.Duration {
	var took []time.Duration
	for _, l := range latencies {
		if l.at >= from && l.at < to {
			took = append(took, l.took)
		}
	}
	if len(took) == 0 {
		return [2]time.Duration{}
	}
	slices.Sort(took)
	return [2]time.Duration{took[len(took)/2], took[len(took)*99/100]}
}
