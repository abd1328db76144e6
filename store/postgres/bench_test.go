package postgres

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
)

// The benchmarks measure each step in batches of 100, alongside 200,000 due rows of another
// lane:
//
//	go test -run - -bench . -benchtime 100x ./store/postgres
const benchBatch = 100

// benchLane are the receivers of the measured lane. Half of its rows are the first's.
var benchLane = []string{"mail.a", "mail.b", "mail.c", "mail.d", "mail.e"}

func BenchmarkFire(b *testing.B) {
	b.Run("batch", func(b *testing.B) {
		s, pool := benchStore(b, "mail")
		events := make([]any, benchBatch)
		for i := range events {
			events[i] = benchEvent(i)
		}
		perRow(b, pool, func() {
			if _, err := s.FireAll(b.Context(), events...); err != nil {
				b.Fatal(err)
			}
		})
	})
	b.Run("single", func(b *testing.B) {
		s, pool := benchStore(b, "mail")
		perRow(b, pool, func() {
			if err := pgx.BeginFunc(b.Context(), pool, func(tx pgx.Tx) error {
				for i := range benchBatch {
					if _, err := s.Fire(b.Context(), tx, benchEvent(i)); err != nil {
						return err
					}
				}
				return nil
			}); err != nil {
				b.Fatal(err)
			}
		})
	})
}

func benchEvent(i int) waybill.Event {
	return waybill.Event{Name: "bench", Payload: fmt.Appendf(nil, `{"n":%d,"pad":"%0300d"}`, i, i)}
}

func BenchmarkClaim(b *testing.B) {
	for _, receivers := range []int{1, 5} {
		b.Run(fmt.Sprintf("receivers=%d", receivers), func(b *testing.B) {
			s, pool := benchStore(b, benchLane...)
			perRow(b, pool, func() { benchClaim(b, s, receivers) })
		})
	}
}

func BenchmarkTake(b *testing.B) {
	s, pool := benchStore(b, benchLane...)
	batches := benchBatches(b, s)
	perRow(b, pool, func() {
		taken, err := s.Take(b.Context(), waybill.TakeRequest{Worker: "worker", Messages: batches[0]})
		if err != nil || len(taken) != benchBatch {
			b.Fatalf("took %d rows: %v", len(taken), err)
		}
		batches = batches[1:]
	})
}

func BenchmarkAck(b *testing.B) {
	for _, status := range []waybill.Status{waybill.Succeeded, waybill.Pending} {
		b.Run(string(status), func(b *testing.B) {
			s, pool := benchStore(b, benchLane...)
			batches := benchBatches(b, s)
			perRow(b, pool, func() {
				acks := make([]store.Ack, benchBatch)
				for i, message := range batches[0] {
					acks[i] = store.Ack{Message: message, Status: status, Wait: time.Hour}
				}
				batches = batches[1:]
				results, err := s.Ack(b.Context(), acks)
				if err != nil || results[0] != store.Recorded {
					b.Fatalf("acknowledged %v: %v", results, err)
				}
			})
		})
	}
}

// benchBatches claims rows for b.N calls. Each batch has rows of many claims.
func benchBatches(b *testing.B, s *Store) [][]waybill.Message {
	claims := make([][]waybill.Message, b.N)
	for i := range claims {
		claims[i] = benchClaim(b, s, 1)
	}
	batches := make([][]waybill.Message, b.N)
	for i := range b.N * benchBatch {
		batches[i/benchBatch] = append(batches[i/benchBatch], claims[i%b.N][i/b.N])
	}
	return batches
}

func benchClaim(b *testing.B, s *Store, receivers int) (messages []waybill.Message) {
	b.Helper()
	rows, err := s.Claim(b.Context(), store.ClaimRequest{
		Relay: "relay", Receivers: benchLane[:receivers], Limit: benchBatch, Lease: time.Hour,
	})
	if err != nil || len(rows) != benchBatch {
		b.Fatalf("claimed %d rows: %v", len(rows), err)
	}
	for _, row := range rows {
		messages = append(messages, row.Message)
	}
	return messages
}

// benchStore returns a store with 100,000 due rows of the lane and 200,000 older ones.
func benchStore(b *testing.B, receivers ...string) (*Store, *pgxpool.Pool) {
	b.Helper()
	pool := newPool(b, services.Postgres(b), 1)
	migrate(b, pool)
	run(b, pool, `
WITH e AS (
    INSERT INTO waybill.event (name, version, payload)
    SELECT 'bench', 1, json_build_object('pad', repeat('x', 300)) FROM generate_series(1, 100000) RETURNING id
)
INSERT INTO waybill.delivery (event_id, receiver, target_digest, max_attempts, available_at, due_at)
SELECT e.id, CASE WHEN i < 2 THEN 'bulk.' || i ELSE ($1::text[])[CASE WHEN e.id % 2 = 0 THEN 1 ELSE 2 + e.id % 4 END] END,
       sha256(''), 5, now() - interval '1 minute' * (10 - i) + e.id * interval '1 microsecond', now()
  FROM e, generate_series(0, 2) AS i`, benchLane)
	run(b, pool, "VACUUM ANALYZE waybill.delivery")
	reg := waybill.NewRegistry("shop")
	for _, receiver := range receivers {
		reg.Add(waybill.Receiver{Key: receiver, Event: "*", Run: func(context.Context, *waybill.Delivery) error { return nil }})
	}
	s, err := newStore(pool, reg)
	if err != nil {
		b.Fatal(err)
	}
	return s, pool
}

// perRow measures calls that each handle a batch. On Linux it also reports the time that
// the server's process used, which other programs disturb less.
func perRow(b *testing.B, pool *pgxpool.Pool, call func()) {
	pid := count(b, pool, "SELECT pg_backend_pid()")
	before := serverTime(pid)
	b.ResetTimer()
	for range b.N {
		call()
	}
	b.StopTimer()
	b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(b.N*benchBatch), "µs/row")
	if used := serverTime(pid) - before; used > 0 {
		b.ReportMetric(float64(used.Microseconds())/float64(b.N*benchBatch), "server-µs/row")
	}
}

func serverTime(pid int) (used time.Duration) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/schedstat", pid))
	if err == nil {
		fmt.Fscan(bytes.NewReader(text), &used)
	}
	return used
}
