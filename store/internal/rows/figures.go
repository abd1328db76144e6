package rows

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/internal/sqldb"
	"github.com/waybill-go/waybill/internal/sqldb/named"
	"github.com/waybill-go/waybill/internal/sqldb/scan"
)

// MinutesSQL has the statements of Minutes. Both have @begin and @end, and return the fields of port.Minute.
type MinutesSQL struct {
	OfAll  string
	OfSome string // also has @receivers, which includes the empty name of the samples
}

// Minutes is port.Figures.Minutes.
func Minutes(
	ctx context.Context, db sqldb.DB, sql MinutesSQL, receivers []string, begin, end time.Time,
) ([]port.Minute, error) {
	text, args := sql.OfAll, named.Args{"begin": begin, "end": end}
	if receivers != nil {
		text = sql.OfSome
		args["receivers"] = append([]string{""}, receivers...)
	}
	read := func(r scan.Row, m *port.Minute) error {
		return r.Scan(scan.Time(&m.At), &m.Succeeded, &m.Failed, &m.Retried, &m.Sampled, &m.Owed)
	}
	return sqldb.Find(ctx, db, "read the figures since "+begin.UTC().Format(time.DateTime), read, text, args)
}

// QueuedSince is port.Figures.QueuedSince. Its statement returns the receiver and the time.
func QueuedSince(ctx context.Context, db sqldb.DB, text string) (map[string]time.Time, error) {
	type oldest struct {
		receiver string
		enqueued time.Time
	}
	read := func(r scan.Row, o *oldest) error { return r.Scan(&o.receiver, scan.Time(&o.enqueued)) }
	found, err := sqldb.Find(ctx, db, "find the oldest queued deliveries", read, text)
	since := map[string]time.Time{}
	for _, o := range found {
		since[o.receiver] = o.enqueued
	}
	return since, err
}

// BusyKeys is port.Figures.BusyKeys. Its statement has @receivers and @limit, and returns the fields of
// port.BusyKey.
func BusyKeys(ctx context.Context, db sqldb.DB, text string, receivers []string, limit int) ([]port.BusyKey, error) {
	read := func(r scan.Row, k *port.BusyKey) error {
		return r.Scan(&k.Target, &k.Owed, &k.Running, scan.Time(&k.FirstDue))
	}
	args := named.Args{"receivers": receivers, "limit": limit}
	return sqldb.Find(ctx, db, "count the deliveries of each key", read, text, args)
}

// payloadStartsSQL limits what the database reads, because neither database can read a part of a payload. Both know
// its stored size without reading it. So the statement reads all payloads up to 16 kB, and larger ones, the smallest
// first, until it has read 1 MB.
const payloadStartsSQL = `
SELECT id, CASE WHEN size <= 16000 OR sum(size) OVER (ORDER BY size, id) - size < 1000000
                THEN (SELECT substr(CAST(payload AS text), 1, %d) FROM %s AS e WHERE e.id = sized.id) END
  FROM (%s) AS sized WHERE size IS NOT NULL`

// PayloadStarts is port.Figures.PayloadStarts. The query sizes returns the id and the size of @events from the table.
func PayloadStarts(ctx context.Context, db sqldb.DB, table, sizes string, events []int64) (map[int64]string, error) {
	starts := map[int64]string{}
	read := func(r scan.Row, id *int64) error {
		var start *string
		err := r.Scan(id, &start)
		starts[*id] = *cmp.Or(start, new("…"))
		return err
	}
	text := fmt.Sprintf(payloadStartsSQL, port.PayloadStart+1, table, sizes)
	_, err := sqldb.Find(ctx, db, "read the start of payloads", read, text, named.Args{"events": events})
	return starts, err
}
