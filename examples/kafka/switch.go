package main

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
)

// You only need this file while you switch from the recipe of Waybill 0.10.0, which had other shards. Waybill keeps
// messages in order within a shard, but during the switch, a key has messages in both its old and its new one.
// docs/operate/older-releases.md has the steps.

// oldShard has to return what your previous release did.
func oldShard(m Message) string { return fmt.Sprint("shard-", crc32.ChecksumIEEE(m.Key)%64) }

// inTurn is like publisher, but a message waits while its key's other shard has an older one. The oldest message of all
// never waits, so two shards can't block each other.
func inTurn(pool *pgxpool.Pool, kafka producer) func(context.Context, []Message) error {
	newShard, publish := sharder(kafka), publisher(kafka)
	return func(ctx context.Context, messages []Message) error {
		oldest, shard, id := map[string]int64{}, "", int64(0)
		rows, _ := pool.Query(ctx, `SELECT target, min(id) FROM waybill.delivery WHERE receiver = 'kafka.publish' GROUP BY target`)
		if _, err := pgx.ForEachRow(rows, []any{&shard, &id}, func() error { oldest[shard] = id; return nil }); err != nil {
			return waybill.Unavailable(err)
		}
		deliveries := waybill.DeliveriesFrom(ctx)
		if _, ok := oldest[deliveries[0].Target]; !ok {
			return waybill.Unavailable(errors.New("inTurn can't find its own message: put your namespace into its query"))
		}
		for i, d := range deliveries {
			other := oldShard(messages[i])
			if other == d.Target {
				other = newShard(messages[i])
			}
			if id, ok := oldest[other]; !ok || id > d.ID || other == d.Target || messages[i].Key == nil {
				continue
			}
			wait := waybill.Snooze(50 * time.Millisecond)
			if i == 0 {
				return wait
			}
			if err := publish(ctx, messages[:i]); err != nil {
				return err
			}
			return waybill.Except(map[int]error{i: wait})
		}
		return publish(ctx, messages)
	}
}
