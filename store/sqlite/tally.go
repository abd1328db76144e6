package sqlite

import (
	"context"
	"fmt"
	"time"

	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/rows"
)

const minuteSQL = `@now / 60000000 * 60000000`

const addTallySQL = `
INSERT INTO waybill_tally AS t (minute, receiver, succeeded, failed, retried, expired, expired_deliveries, cancelled)
VALUES (` + minuteSQL + `, @receiver, @succeeded, @failed, @retried, @expired, @expired_deliveries, @cancelled)
    ON CONFLICT (minute, receiver) DO UPDATE
   SET succeeded = t.succeeded + excluded.succeeded, failed = t.failed + excluded.failed,
       retried = t.retried + excluded.retried, expired = t.expired + excluded.expired,
       expired_deliveries = t.expired_deliveries + excluded.expired_deliveries, cancelled = t.cancelled + excluded.cancelled`

func (d *database) AddTally(ctx context.Context, did []store.Tally) error {
	if len(did) == 0 {
		return nil
	}
	var statements []sqldb.Statement
	for _, t := range did {
		statements = append(statements, sqldb.Exec(addTallySQL, named.Args{
			"receiver": t.Receiver, "succeeded": t.Succeeded, "failed": t.Failed, "retried": t.Retried,
			"expired": t.Expired, "expired_deliveries": t.ExpiredDeliveries, "cancelled": t.Cancelled,
		}))
	}
	if err := d.Write(ctx, statements...); err != nil {
		return fmt.Errorf("add the figures of %d receivers: %w", len(did), err)
	}
	return nil
}

const (
	sampleSQL = `
INSERT INTO waybill_tally (minute, receiver, bytes) SELECT ` + minuteSQL + `, '', (` + sizeSQL + `)
 WHERE NOT EXISTS (SELECT * FROM waybill_tally WHERE minute = ` + minuteSQL + ` AND receiver = '')`

	owedOfEachSQL = `
SELECT receiver, sum(rows)
  FROM (SELECT receiver, count(*) AS rows FROM waybill_delivery INDEXED BY waybill_delivery_due
         WHERE status = 'pending' GROUP BY receiver
         UNION ALL
        SELECT receiver, count(*) FROM waybill_delivery INDEXED BY waybill_delivery_claimed
         WHERE status = 'claimed' GROUP BY receiver)
 GROUP BY receiver`

	sampledSQL = `SELECT EXISTS (SELECT * FROM waybill_tally WHERE minute = ` + minuteSQL + ` AND receiver = '')`

	sampleOwedSQL = `
INSERT INTO waybill_tally (minute, receiver, owed) VALUES (` + minuteSQL + `, @receiver, @owed)
    ON CONFLICT (minute, receiver) DO UPDATE SET owed = excluded.owed`
)

// Sample writes how much is owed, and the size of the file, once a minute. It counts before it takes the write lock,
// because the application would otherwise wait for the count of a large backlog.
func (d *database) Sample(ctx context.Context) error {
	d = d.searching()
	if sampled, err := sqldb.FindOne(ctx, d, "look for a sample", scan.One[bool], sampledSQL); err != nil || sampled {
		return err
	}
	read := func(r scan.Row, into *store.Tally) error { return r.Scan(&into.Receiver, &into.Owed) }
	counts, err := sqldb.Find(ctx, d, "count what is owed", read, owedOfEachSQL)
	if err != nil {
		return err
	}
	writes := []sqldb.Statement{sqldb.Exec(sampleSQL)}
	for _, count := range counts {
		writes = append(writes, sqldb.Exec(sampleOwedSQL, named.Args{"receiver": count.Receiver, "owed": count.Owed}))
	}
	if err := d.Write(ctx, writes...); err != nil {
		return fmt.Errorf("write how much is owed: %w", err)
	}
	return nil
}

// A receiver without a count in a minute with a sample owed nothing.
// With OR instead of the UNION, SQLite reads the whole table, which takes 120 ms for a week of 20 receivers.
const talliesSQL = `
SELECT minute, receiver, succeeded, failed, retried, expired,
       COALESCE(owed, CASE WHEN EXISTS (
           SELECT * FROM waybill_tally AS s WHERE s.minute = t.minute AND s.receiver = '') THEN 0 ELSE -1 END),
       COALESCE(bytes, 0), expired_deliveries, cancelled, withdrawn
  FROM (SELECT minute, receiver FROM waybill_tally WHERE minute >= @since
         UNION
        SELECT * FROM (` + lastSuccessesSQL + `))
 CROSS JOIN waybill_tally AS t USING (minute, receiver)
 ORDER BY minute, receiver`

// lastSuccessesSQL needs two steps in the index for each receiver.
const lastSuccessesSQL = `
WITH RECURSIVE success (name) AS (
    SELECT min(receiver) FROM waybill_tally WHERE succeeded > 0
     UNION ALL
    SELECT (SELECT min(receiver) FROM waybill_tally WHERE succeeded > 0 AND receiver > name)
      FROM success WHERE name IS NOT NULL
)
SELECT (SELECT max(minute) FROM waybill_tally WHERE succeeded > 0 AND receiver = name), name
  FROM success WHERE name IS NOT NULL`

func (d *database) Tallies(ctx context.Context, since time.Time) ([]store.Tally, error) {
	return rows.Tallies(ctx, d, talliesSQL, since)
}

func (d *database) TallyHour(ctx context.Context, begin time.Time) ([]store.Tally, error) {
	return rows.TallyHour(ctx, d, tallyHourSQL, begin)
}

const tallyHourSQL = `
SELECT @begin, receiver, sum(succeeded), sum(failed), sum(retried), sum(expired), 0, 0,
       sum(expired_deliveries), sum(cancelled), sum(withdrawn)
  FROM waybill_tally WHERE minute >= @begin AND minute < @end AND receiver <> ''
 GROUP BY receiver ORDER BY receiver`
