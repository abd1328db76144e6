package subscription

import (
	"encoding/json"
	"sync/atomic"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/incoming/position"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

func pollPostgres(db sqldb.Tables, reg *waybill.Registry, receivers []string, found *[]string) sqldb.Statement {
	at := sqldb.Remembered[planPosition](db)
	if revision := owners.Of(db).Records().Revision; at.revision.Swap(revision) != revision {
		at.Forget() // a hand-over moves old rows
	}
	each := func(r scan.Row) error {
		var poll position.Polled
		var names []byte
		if err := r.Scan(&names, &poll.First.ID, &poll.Drawn, &poll.NextTransaction, &poll.OldestOpen); err != nil {
			return err
		}
		at.EndPoll(poll, 0) // a transaction has written its event before it draws the id of a placeholder
		err := json.Unmarshal(names, found)
		for i, name := range *found {
			(*found)[i] = plannedFor(db, reg, name)
		}
		return err
	}
	args := named.Args{"receivers": receivers, "from": at.BeginPoll(time.Now()).ID, "none": position.None}
	return sqldb.Statement{Text: postgresPoll, Args: []any{args}, Reset: func() {}, Each: each}
}

func nextPostgres(db sqldb.Tables, _ []string, by order) (string, named.Args) {
	return postgresNext(by), named.Args{"from": sqldb.Remembered[planPosition](db).Current().ID}
}

// planPosition is where PostgreSQL begins to read new placeholders.
type planPosition struct {
	position.Position
	revision atomic.Int64 // of the records at the last poll
}
