package subscription

import (
	"encoding/json"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

func pollPostgres(db sqldb.Tables, reg *waybill.Registry, receivers []string, found *[]string) sqldb.Statement {
	position := sqldb.Remembered[position](db)
	if revision := owners.Of(db).Records().Revision; position.revision.Swap(revision) != revision {
		position.forget() // a hand-over moves old rows
	}
	each := func(r scan.Row) error {
		var poll polled
		var names []byte
		if err := r.Scan(&names, &poll.first, &poll.drawn, &poll.nextTransaction, &poll.oldestOpen); err != nil {
			return err
		}
		position.endPoll(poll)
		err := json.Unmarshal(names, found)
		for i, name := range *found {
			(*found)[i] = plannedFor(db, reg, name)
		}
		return err
	}
	args := named.Args{"receivers": receivers, "from": position.beginPoll(time.Now()), "none": none}
	return sqldb.Statement{Text: postgresPoll, Args: []any{args}, Reset: func() {}, Each: each}
}

func nextPostgres(db sqldb.Tables, _ []string, by order) (string, named.Args) {
	return postgresNext(by), named.Args{"from": sqldb.Remembered[position](db).current()}
}

// position is the id from which PostgreSQL reads new placeholders. It follows the rule of the position in package
// incoming, but needs no margin, because a transaction has written its event before it draws the id of a placeholder.
// The zero value begins at the start. It is safe for concurrent use.
type position struct {
	revision atomic.Int64 // of the records at the last poll

	mu         sync.Mutex
	from       int64
	drawn      int64  // at the last poll
	checkpoint polled // has the drawn id of the poll before it, because those ids were drawn before its nextTransaction
	wholeAt    time.Time
}

// polled is what one poll has found.
type polled struct {
	first           int64 // the smallest id of a new placeholder, or none
	drawn           int64 // the last id of the sequence
	nextTransaction int64 // all transactions that had written then have a smaller id
	oldestOpen      int64 // the smallest id of a transaction that was still open
}

const none int64 = math.MaxInt64

func (p *position) current() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.from
}

// beginPoll returns where a poll begins. One poll a minute reads everything.
func (p *position) beginPoll(now time.Time) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now.Sub(p.wholeAt) >= time.Minute {
		p.wholeAt = now
		return 0
	}
	return p.from
}

// endPoll moves the position.
func (p *position) endPoll(found polled) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case found.drawn < p.drawn || found.nextTransaction < p.checkpoint.nextTransaction: // as after a restore
		p.from, p.checkpoint = 0, polled{}
	case found.oldestOpen >= p.checkpoint.nextTransaction:
		p.from = max(p.from, p.checkpoint.drawn)
		p.checkpoint = polled{drawn: p.drawn, nextTransaction: found.nextTransaction}
	}
	p.from, p.drawn = min(p.from, found.first), found.drawn
}

// forget makes the next reads begin at the start.
func (p *position) forget() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.from, p.drawn, p.checkpoint = 0, 0, polled{}
}
