package incoming

import (
	"sync/atomic"
	"time"

	"github.com/waybill-go/waybill/internal/feature/incoming/position"
	"github.com/waybill-go/waybill/internal/feature/plug"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// idMargin covers an insert that has drawn its id and is not a writing transaction yet. It also covers most ids that are
// used again after a failover.
const idMargin = 10_000

// grant says whether the role could read the table at the last poll.
type grant struct {
	readable atomic.Pointer[bool] // nil before the first poll
}

// pollPostgres reports work if it cannot look yet, so that the Firer looks. That also logs a missing grant, once.
func pollPostgres(p *plug.Poll, text string, work *Work) {
	grant, at := sqldb.Remembered[grant](p.DB), sqldb.Remembered[position.Position](p.DB)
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
		var found position.Polled
		err := r.Scan(&found.First.ID, scan.Time(&found.First.RetryAt),
			&found.Drawn, &found.NextTransaction, &found.OldestOpen, &work.RetryDue)
		if err != nil {
			return err
		}
		work.Waiting = found.First.ID != position.None
		at.EndPoll(found, idMargin)
		return nil
	}
	from := at.BeginPoll(time.Now())
	args := named.Args{"from_id": from.ID, "from_time": from.RetryAt, "none": position.None}
	p.Statements = append(p.Statements, sqldb.Statement{Text: text, Args: []any{args}, Reset: func() {}, Each: scanRows})
}

// postgresWaitingFrom returns the parameter with which statements read waiting rows from the position on.
func postgresWaitingFrom(db sqldb.Tables) named.Args {
	return named.Args{"from_id": sqldb.Remembered[position.Position](db).Current().ID}
}

func postgresFailedFrom(db sqldb.Tables) named.Args {
	return named.Args{"from": sqldb.Remembered[position.Position](db).Current().RetryAt}
}
