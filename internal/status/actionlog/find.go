package actionlog

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/prune"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store"
)

// No index has the names of events, but the prune's index has their own Keep. That finds the records of the whole year at
// once, however many other events there are. The few that have another Keep or none are only found by reading all events,
// so each page also reads a limited number of those.

const eventsPerPage = 1_000_000

// Find returns the ids of up to limit records below an id, newest first. With 0 it begins at the newest one, and with an
// action it only returns those of that kind. next is the id for the next page, or 0 if this is the last one. A page can be
// empty although older ones aren't.
func Find(ctx context.Context, st store.Store, action string, before int64, limit int) (ids []int64, next int64, err error) {
	db, before := st.Tables().Searching(), cmp.Or(before, math.MaxInt64)
	sql := feature.SQL(db)
	const what = "search the log of actions"
	unread, err := sqldb.Find(ctx, db, what, scan.One[int64], sql.newestUnread, named.Args{"before": before})
	if err != nil {
		return nil, 0, err
	}
	start := "" // also matches the records that a program's wrapper has encrypted
	if action != "" {
		start = `{"action":` + strconv.Quote(action)
	}
	args := named.Args{"start": start, "after": cmp.Or(unread...), "before": before, "limit": limit + 1}
	switch ids, err = sqldb.Find(ctx, db, what, scan.One[int64], sql.records, args); {
	case len(ids) > limit:
		return ids[:limit], ids[limit-1], nil
	case len(unread) > 0:
		return ids, slices.Min(append(slices.Clone(ids), unread[0]+1)), err
	}
	return ids, 0, err
}

type statements struct {
	newestUnread string // the newest event below @before that a page doesn't read
	records      string // up to @limit below @before whose payload has this @start; only the index is read up to @after
}

// statementsFor takes the table, the same with a condition for the index of a Keep, and two casts.
func statementsFor(table, ofKeep, bigint, text string) *statements {
	limit := ` ORDER BY id DESC LIMIT @limit` + bigint
	matches := ` AND id < @before` + bigint + ` AND name = '` + stored.ActionEvent + `'
           AND substr(payload` + text + `, 1, length(@start` + text + `)) = @start` + text + limit
	return &statements{
		newestUnread: `SELECT id FROM ` + table + ` WHERE id < @before` + bigint + ` ORDER BY id DESC LIMIT 1 OFFSET ` + strconv.Itoa(eventsPerPage),
		records: `
SELECT id FROM (SELECT id FROM ` + ofKeep + ` = ` + strconv.Itoa(int(prune.ActionsKept/time.Second)) + matches + `) AS of_year
 UNION
SELECT id FROM (SELECT id FROM ` + table + ` WHERE id > @after` + bigint + matches + `) AS others` + limit,
	}
}

var feature = sqldb.NewFeature("the log of actions",
	statementsFor(`waybill.event`, `waybill.event WHERE payload IS NOT NULL AND keep_seconds`, `::bigint`, `::text`),
	statementsFor(`waybill_event`, `waybill_event FORCE INDEX (by_keep) WHERE payload_keep`, ``, ``),
	statementsFor(`waybill_event`, `waybill_event INDEXED BY waybill_event_keep WHERE payload IS NOT NULL AND keep_seconds`, ``, ``),
)
