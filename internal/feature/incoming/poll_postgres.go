package incoming

import (
	"sync/atomic"
	"time"

	"github.com/waybill-go/waybill/internal/feature/plug"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// grant says whether the role could read the table at the last poll.
type grant struct {
	readable atomic.Pointer[bool] // nil before the first poll
}

// pollPostgres reports work if it cannot look yet, so that the Firer looks. That also logs a missing grant, once.
func pollPostgres(p *plug.Poll, text string, work *Work) {
	grant, position := sqldb.Remembered[grant](p.DB), sqldb.Remembered[position](p.DB)
	known := grant.readable.Load()
	scanGrant := func(r scan.Row) error {
		var readable bool
		if err := r.Scan(&readable); err != nil {
			return err
		}
		grant.readable.Store(&readable)
		work.Waiting = known == nil || *known != readable
		return nil
	}
	p.Statements = append(p.Statements, sqldb.Statement{Text: postgresMayRead, Reset: func() {}, Each: scanGrant})
	if known == nil || !*known {
		return
	}
	scanRows := func(r scan.Row) error {
		var found polled
		err := r.Scan(&found.first.id, scan.Time(&found.first.retryAt),
			&found.drawn, &found.nextTransaction, &found.oldestOpen, &work.RetryDue)
		if err != nil {
			return err
		}
		work.Waiting = found.first.id != none
		position.endPoll(found)
		return nil
	}
	from := position.beginPoll(time.Now())
	args := named.Args{"from_id": from.id, "from_time": from.retryAt, "none": none}
	p.Statements = append(p.Statements, sqldb.Statement{Text: text, Args: []any{args}, Reset: func() {}, Each: scanRows})
}

// postgresWaitingFrom returns the parameter with which statements read waiting rows from the position on.
func postgresWaitingFrom(db sqldb.Tables) named.Args {
	return named.Args{"from_id": sqldb.Remembered[position](db).current().id}
}

func postgresFailedFrom(db sqldb.Tables) named.Args {
	return named.Args{"from": sqldb.Remembered[position](db).current().retryAt}
}
