package taskrows

import (
	"context"
	"fmt"

	"github.com/waybill-go/waybill/internal/sqldb"
	"github.com/waybill-go/waybill/internal/sqldb/named"
	"github.com/waybill-go/waybill/internal/sqldb/scan"
	"github.com/waybill-go/waybill/internal/stored"
)

// Releases from before the Asynq Inspector recorded tasks without a label, so no index finds them by their id.
// The Inspector reads them once, and later only the rows that were added.

func (t Table) Unlabelled(
	ctx context.Context, receiver string, archived bool, after int64,
) (events []int64, last int64, err error) {
	table := "delivery"
	if archived {
		table = "history"
	}
	lastSQL := `SELECT COALESCE(max(id), 0) FROM ` + sqldb.Pick(t.db, "waybill.", "waybill_") + table
	var largest []int64
	args := named.Args{"receiver": receiver, "after": after}
	search := sqldb.Query(&events, scan.One, sqlOf(t.db).unlabelled(archived, after), args)
	search.Long = true
	db := sqldb.Pick(t.db, t.db.Searching(), t.db)
	if err := db.Read(ctx, sqldb.Query(&largest, scan.One, lastSQL), search); err != nil {
		return nil, 0, fmt.Errorf("look for tasks of earlier releases: %w", err)
	}
	return events, largest[0], nil
}

func postgresUnlabelled(archived bool, after int64) string {
	source, condition := `waybill.delivery`, `true`
	if archived {
		source, condition = `waybill.history`, Archived.SQL(stored.PostgresOwnKey, stored.PostgresEndKey)
	}
	if after > 0 { // OFFSET leaves the planner only the primary key
		source = `(SELECT * FROM ` + source + ` WHERE id > @after::bigint ORDER BY id OFFSET 0) AS newer`
	}
	return `
SELECT event_id FROM ` + source + ` WHERE ` + condition + ` AND receiver = @receiver::text AND id > @after::bigint
   AND (SELECT dedupe_key IS NULL FROM waybill.event AS e WHERE e.id = event_id)`
}

func sqliteUnlabelled(archived bool, after int64) string {
	table, condition := `waybill_delivery`, `true`
	index := `NOT INDEXED` // leaves the primary key
	if archived {
		table, condition = `waybill_history`, SQLiteInState(Archived)
		if after == 0 {
			index = `INDEXED BY waybill_history_failed`
		}
	}
	return `
SELECT event_id FROM ` + table + ` ` + index + ` WHERE ` + condition + ` AND receiver = @receiver AND id > @after
   AND (SELECT dedupe_key IS NULL FROM waybill_event AS e WHERE e.id = event_id)`
}
