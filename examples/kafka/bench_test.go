//go:build system || soak

package main

import (
	"context"
	"fmt"
	"hash/crc32"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/store/postgres"
)

const backlog = 15_000

// distant adds 10 ms to each call.
type distant struct {
	producer
	sent atomic.Int64
}

func (d *distant) Produce(ctx context.Context, messages []Message, deliveries []*waybill.Delivery) (int, error) {
	time.Sleep(10 * time.Millisecond)
	defer d.sent.Add(int64(len(messages)))
	return d.producer.Produce(ctx, messages, deliveries)
}

// BenchmarkBacklog publishes the same backlog with a poller and with the example, in turns.
func BenchmarkBacklog(b *testing.B) {
	for _, client := range clients {
		for _, keys := range []int{1, 1000} {
			b.Run(fmt.Sprintf("%s/keys=%d", client, keys), func(b *testing.B) {
				var polled, delivered time.Duration
				for b.Loop() {
					bundle, kafka := setup(b, client), &distant{}
					kafka.producer = must(connect(client, bundle.broker))
					bundle.fill(keys)
					polled += bundle.poll(kafka)
					bundle.fill(keys)
					delivered += bundle.deliver(kafka)
					kafka.Close()
				}
				b.ReportMetric(float64(b.N*backlog)/polled.Seconds(), "poller/s")
				b.ReportMetric(float64(b.N*backlog)/delivered.Seconds(), "waybill/s")
				b.ReportMetric(polled.Seconds()/delivered.Seconds(), "ratio")
			})
		}
	}
}

func (b *testBundle) fill(keys int) {
	b.exec(`INSERT INTO outbox (topic, key, value)
		SELECT $1, (n % $2)::text::bytea, repeat('x', 200)::bytea FROM generate_series(1, $3::integer) AS n`, *topic, keys, backlog)
	b.exec(`ANALYZE outbox`)
}

// poll is a hand-written outbox that sends 100 rows in a call.
func (b *testBundle) poll(kafka producer) time.Duration {
	deliveries := slices.Repeat([]*waybill.Delivery{{Event: &waybill.Event{}}}, 100) // for the header
	ctx, began := b.Context(), time.Now()
	for range backlog / 100 {
		var ids []int64
		rows := must(b.pool.Query(ctx, `SELECT id, topic, key, value FROM outbox WHERE sent_at IS NULL ORDER BY id LIMIT 100`))
		messages := must(pgx.CollectRows(rows, func(row pgx.CollectableRow) (r Message, err error) {
			ids = append(ids, 0)
			err = row.Scan(&ids[len(ids)-1], &r.Topic, &r.Key, &r.Value)
			return r, err
		}))
		must(kafka.Produce(ctx, messages, deliveries))
		b.exec(`UPDATE outbox SET sent_at = now() WHERE id = ANY($1)`, ids)
	}
	return time.Since(began)
}

// deliver measures from the start of bridge.Run until the last outcome is recorded.
func (b *testBundle) deliver(kafka *distant) time.Duration {
	must(0, moveUnsent(b.Context(), b.pool, b.store))
	reg := waybill.NewRegistry("shop")
	declareOutbox(reg, sharder(kafka), publisher(kafka))
	ctx, stop := context.WithTimeout(b.Context(), time.Minute)
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	kafka.sent.Store(0)
	store, began := must(postgres.Open(ctx, b.pool, reg)), time.Now()
	running.Go(func() {
		must(0, bridge.Run(ctx, store, local.New(), bridge.Options{Slots: slots, Logger: slog.New(slog.DiscardHandler)}))
	})
	for kafka.sent.Load() < backlog || b.count(`waybill.delivery`) > 0 {
		time.Sleep(must(5*time.Millisecond, ctx.Err()))
	}
	return time.Since(began)
}

// BenchmarkShardLocks has 16 connections that fire 1,000 keys. Each commit follows 5 ms later, as with a distant standby.
func BenchmarkShardLocks(b *testing.B) {
	for _, shards := range []uint32{1 << 31, shards, 16} {
		b.Run(fmt.Sprint("shards=", min(shards, 1000)), func(b *testing.B) {
			ctx, bundle, reg := b.Context(), setup(b, clients[0]), waybill.NewRegistry("shop")
			waybill.Declare[Message](reg, "kafka.message")
			shard := waybill.KeyOf(func(m Message) string { return fmt.Sprint(crc32.ChecksumIEEE(m.Key) % shards) })
			waybill.OnMany[Message](reg, "kafka.publish", nil, waybill.Options{Flow: &waybill.Flow{Key: shard, Ordered: true}})
			store := must(postgres.Open(ctx, bundle.pool, reg))
			fire := func(tx pgx.Tx) error {
				defer time.Sleep(5 * time.Millisecond)
				_, err := store.Fire(ctx, tx, Message{Key: fmt.Append(nil, rand.N(1000))})
				return err
			}
			const connections, commits = 16, 100
			for b.Loop() {
				var firing sync.WaitGroup
				for range connections {
					firing.Go(func() {
						for range commits {
							must(0, pgx.BeginFunc(ctx, bundle.pool, fire))
						}
					})
				}
				firing.Wait()
			}
			b.ReportMetric(float64(b.N*connections*commits)/b.Elapsed().Seconds(), "commits/s")
		})
	}
}
