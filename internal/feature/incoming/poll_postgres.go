package incoming

import (
	"sync/atomic"
	"time"

	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// grant says whether the role could read the table at the last poll.
type grant struct {
	readable atomic.Pointer[bool] // nil before the first poll
}

// pollPostgres reports work if it cannot look yet, so that the Firer looks. That also logs a missing grant, once.
func pollPostgres(db sqldb.Tables, text string, waiting, retryDue *bool) []sqldb.Statement {
	grant, position := sqldb.Remembered[grant](db), sqldb.Remembered[position](db)
	known := grant.readable.Load()
	scanGrant := func(r scan.Row) error {
		var readable bool
		if err := r.Scan(&readable); err != nil {
			return err
		}
		grant.readable.Store(&readable)
		*waiting = known == nil || *known != readable
		return nil
	}
	statements := []sqldb.Statement{{Text: postgresMayRead, Reset: func() {}, Each: scanGrant}}
	if known == nil || !*known {
		return statements
	}
	scanRows := func(r scan.Row) error {
		var found polled
		err := r.Scan(&found.first.id, scan.Time(&found.first.retryAt),
			&found.drawn, &found.nextTransaction, &found.oldestOpen, retryDue)
		if err != nil {
			return err
		}
		*waiting = found.first.id != none
		position.endPoll(found)
		return nil
	}
	from := position.beginPoll(time.Now())
	args := named.Args{"from_id": from.id, "from_time": from.retryAt, "none": none}
	return append(statements, sqldb.Statement{Text: text, Args: []any{args}, Reset: func() {}, Each: scanRows})
}

// postgresWaitingFrom returns the parameter with which statements read waiting rows from the position on.
func postgresWaitingFrom(db sqldb.Tables) named.Args {
	return named.Args{"from_id": sqldb.Remembered[position](db).current().id}
}

func postgresFailedFrom(db sqldb.Tables) named.Args {
	return named.Args{"from": sqldb.Remembered[position](db).current().retryAt}
}
