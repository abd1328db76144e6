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

// You only need this file to move keys to other shards in a rolling deploy, such as when you change the number of
// shards. Waybill keeps messages in order within a shard, but during the switch, a key has messages in both its old and
// its new one.
//
// First make oldShard match your old code. If you are changing the number of shards, also give the new ones new names,
// such as invoices/v2-17. inTurn reads Waybill's table in PostgreSQL, so if you use a namespace, write that in place of
// waybill in its query and in the one below. With MySQL or SQLite, adapt the queries to the table waybill_delivery, or
// stop firing until nothing is pending, and then replace all the replicas at once.
//
// Then deploy three times, and let each deploy reach every program that fires or publishes messages before you start the
// next:
//
//  1. With declareOutbox(reg, oldShard, inTurn(pool, kafka)), every replica learns to respect both kinds of shard.
//  2. With declareOutbox(reg, sharder(kafka), inTurn(pool, kafka)), new messages go to the new shards.
//  3. With declareOutbox(reg, sharder(kafka), publisher(kafka)), you can delete this file.
//
// During the second deploy, a single message that Kafka doesn't accept can hold up most shards, including those of other
// topics. So only start it once "bridge list --status retrying" shows nothing, and check "bridge errors" if publishing
// stalls. Keep that deploy short, because while both releases are firing, a busy key has to alternate between its two
// shards and can fall behind. The two releases also take different locks in Fire, so transactions that overlap in time
// are only ordered if they lock a row of yours first, for example by updating the invoice. You can roll back from the
// second deploy to the first at any time.
//
// Before the third deploy, wait until the old shards are empty. This query then only lists the new names:
//
//	SELECT DISTINCT target FROM waybill.delivery WHERE receiver = 'kafka.publish';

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
			return waybill.Except(ctx, map[int]error{i: wait})
		}
		return publish(ctx, messages)
	}
}
