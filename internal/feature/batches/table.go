package batches

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store"
)

// statements are the texts for one database. @id is a batch.
type statements struct {
	// These return the ids of batches that accept members, and keep those from ending until the commit.
	insert       string          // @name, @next_event, @options
	share        sqldb.Operation // @id
	shareOfEvent sqldb.Operation // the batches of @event
	addMembers   func(id int64, events []int64) sqldb.Statement

	// anyOpen returns 1 if a batch is open, and otherwise 0. mayRead returns that for the role's right to run it.
	anyOpen string
	mayRead string `sql:"optional"`

	// These return columns.
	one   string // @id
	open  string // the first @limit that are open, @after an id
	older string // the newest @limit, @before an id
	lock  string // those of @ids that are open and that no other transaction locks; next_event follows

	// blockers returns for each watch the batch and a member that keeps it open: the watch's event, or else the newest
	// such member, or else 0.
	blockers func([]watch) sqldb.Statement
	progress string // returns the columns of @id, and then its Progress
	members  string // the first @limit of @id, @after an event

	end           string          // @id; sets @fired and the totals @members, @succeeded, @failed and @cancelled
	deleteMembers string          // @id
	setState      sqldb.Operation // @id, @state
	cancel        sqldb.Operation // @id

	membersAmong string          // those of @events that are members
	deleteEnded  sqldb.Operation // a limited number of the batches that ended more than @keep microseconds ago
}

// columns are those of scanBatch.
const columns = `id, name, options, state, created_at, cancelled_at, ended_at, COALESCE(fired_id, 0),
       members, succeeded, failed, cancelled`

var feature = sqldb.Feature[statements]{Name: "batches"}

// require returns an error unless the tables can have batches.
func require(ctx context.Context, db sqldb.Tables) error {
	if db == nil {
		return sqldb.Unsupported("this store has no batches: use one of package postgres, mysql or sqlite, or a type that embeds one")
	}
	if exists, err := feature.Has(ctx, db, "batch"); !exists {
		return cmp.Or(err, errors.New("the tables are too old for batches: run `bridge migrate`"))
	}
	return nil
}

// Batch is the row of a batch, with its progress.
type Batch struct {
	ID            int64
	Name          string `dashboard:"show"`
	Event         string `dashboard:"show"` // the name of the following event
	WaitForFailed bool
	Ordered       []string `dashboard:"show"` // receivers of that event; only a relay that declares them can end the batch
	Error         string   `dashboard:"hide"` // why a relay could not end it; empty after the end

	CreatedAt   time.Time
	CancelledAt time.Time // zero unless it is cancelled; no event follows then
	EndedAt     time.Time // zero while it is open
	FiredID     int64     // the following event, or 0

	Progress // after the end, it has only the totals
}

// Progress counts the members of a batch, and their deliveries.
type Progress struct {
	Members                            int64
	Owed, Succeeded, Failed, Cancelled int64

	NewestOwed, NewestFailed int64     // members with such a delivery, or 0
	SettledAt                time.Time // of the last delivery, or zero
}

// waitsForFailed reports whether a failed delivery keeps the batch open.
func (b Batch) waitsForFailed() bool { return b.WaitForFailed && b.CancelledAt.IsZero() }

// Blocker returns a member that keeps the batch open, or 0.
func (b Batch) Blocker() int64 {
	if b.waitsForFailed() {
		return cmp.Or(b.NewestOwed, b.NewestFailed)
	}
	return b.NewestOwed
}

// state is the column of that name.
type state struct {
	Error string `json:"error"`
}

func scanBatch(r scan.Row, b *Batch) error { return scanBatchWith(r, b) }

// scanBatchWith reads columns, and further ones after them.
func scanBatchWith(r scan.Row, b *Batch, more ...any) error {
	var optionsJSON, stateJSON []byte
	err := r.Scan(append([]any{&b.ID, &b.Name, &optionsJSON, &stateJSON,
		scan.Shown(&b.CreatedAt), scan.Shown(&b.CancelledAt), scan.Shown(&b.EndedAt), &b.FiredID,
		&b.Members, &b.Succeeded, &b.Failed, &b.Cancelled}, more...)...)
	var chosen options
	var last state
	// A row that was changed by hand must not stop the other batches.
	_ = json.Unmarshal(optionsJSON, &chosen)
	_ = json.Unmarshal(stateJSON, &last)
	b.Event, b.WaitForFailed, b.Error = chosen.Then, chosen.WaitForFailed, last.Error
	if b.CancelledAt.IsZero() {
		b.Ordered = chosen.Ordered
	}
	return err
}

// readProgress reads open batches again with their Progress, because the end of a batch deletes its members. Its time
// grows with the number of members.
func readProgress(ctx context.Context, db sqldb.Tables, all []Batch) error {
	var reads []sqldb.Statement
	for i := range all {
		b := &all[i]
		if !b.EndedAt.IsZero() {
			continue
		}
		each := func(r scan.Row) error {
			var p Progress
			err := scanBatchWith(r, b, &p.Members, &p.Owed, &p.NewestOwed, &p.Succeeded, &p.Failed, &p.Cancelled,
				&p.NewestFailed, scan.Time(&p.SettledAt))
			if b.EndedAt.IsZero() {
				b.Progress = p
			}
			return err
		}
		args := []any{named.Args{"id": b.ID}}
		reads = append(reads, sqldb.Statement{Text: feature.SQL(db).progress, Args: args, Reset: func() {}, Each: each})
	}
	if len(reads) == 0 {
		return nil
	}
	if err := db.Searching().Planned().Read(ctx, reads...); err != nil {
		return fmt.Errorf("count the deliveries of members: %w", err)
	}
	return nil
}

// watch asks for a member that keeps a batch open.
type watch struct {
	Batch  int64 `json:"batch"`
	Event  int64 `json:"event"`  // the last answer, or 0
	Failed bool  `json:"failed"` // a failed delivery counts too
}

// withWatches returns statements.blockers for a text that takes a JSON array as @watches.
func withWatches(text string) func([]watch) sqldb.Statement {
	return func(watches []watch) sqldb.Statement {
		return sqldb.Exec(text, named.Args{"watches": jsonText(watches)})
	}
}

// withMembers returns statements.addMembers for a text that takes @id and @events.
func withMembers(text string) func(int64, []int64) sqldb.Statement {
	return func(id int64, events []int64) sqldb.Statement {
		return sqldb.Exec(text, named.Args{"id": id, "events": events})
	}
}

// pageSize is how many open batches one statement looks at.
const pageSize = 1000

// findBlockers returns the open batches by id, and for each a member that keeps it open, or 0. It first tries the member
// in last. Then it searches from the newest member down, because deliveries usually run in the order of their events.
func findBlockers(
	ctx context.Context, db sqldb.Tables, last map[int64]int64,
) (open []Batch, blockers map[int64]int64, err error) {
	sql := feature.SQL(db)
	db = db.Searching().Planned()
	blockers = map[int64]int64{}
	each := func(r scan.Row) error {
		var batch, member int64
		err := r.Scan(&batch, &member)
		blockers[batch] = member
		return err
	}
	for after := int64(0); ; {
		page, err := sqldb.Find(ctx, db, "read the open batches", scanBatch, sql.open, named.Args{"after": after, "limit": pageSize})
		if err != nil || len(page) == 0 {
			return open, blockers, err
		}
		watches := make([]watch, len(page))
		for i, b := range page {
			watches[i] = watch{b.ID, last[b.ID], b.waitsForFailed()}
		}
		find := sql.blockers(watches)
		find.Reset, find.Each = func() {}, each
		if err := db.Read(ctx, find); err != nil {
			return nil, nil, fmt.Errorf("look for the owed members of batches: %w", err)
		}
		open = append(open, page...)
		if len(page) < pageSize {
			return open, blockers, nil
		}
		after = page[len(page)-1].ID
	}
}

// Table is what operators read and change. Old tables have no batches, and neither has a store that a program has
// written itself.
type Table struct {
	port port.Port
	db   sqldb.Tables
}

// TableOf returns the Table of a store. Inside a transaction it works in that transaction.
func TableOf(st store.Store) Table {
	p := port.Of(st)
	return Table{p, p.Tables()}
}

// Page selects batches for List.
type Page struct {
	ID    int64 // only this batch, unless it is 0
	Open  bool  // only the open ones, oldest first; otherwise all, newest first
	After int64 // the last id of the previous page, or 0
	Limit int
}

// List returns batches with their progress.
func (t Table) List(ctx context.Context, page Page) ([]Batch, error) {
	if exists, err := feature.Has(ctx, t.db, "batch"); !exists {
		return nil, err
	}
	sql := feature.SQL(t.db)
	text, args := sql.older, named.Args{"before": cmp.Or(page.After, math.MaxInt64), "limit": page.Limit}
	switch {
	case page.ID != 0:
		text, args = sql.one, named.Args{"id": page.ID}
	case page.Open:
		text, args = sql.open, named.Args{"after": page.After, "limit": page.Limit}
	}
	found, err := sqldb.Find(ctx, t.db.Planned(), "read the batches", scanBatch, text, args)
	if err == nil {
		err = readProgress(ctx, t.db, found)
	}
	if err != nil {
		return nil, err
	}
	return found, t.port.Conceal(ctx, found)
}

// maxOverdue limits the batches that Overdue counts through.
const maxOverdue = 100

// Overdue returns up to 100 of the oldest open batches that have waited for nothing since before a time.
func (t Table) Overdue(ctx context.Context, before time.Time) ([]Batch, error) {
	if exists, err := feature.Has(ctx, t.db, "batch"); !exists {
		return nil, err
	}
	open, blockers, err := findBlockers(ctx, t.db, nil)
	if err != nil {
		return nil, err
	}
	due := slices.DeleteFunc(open, func(b Batch) bool { return blockers[b.ID] != 0 || !b.DueSince().Before(before) })
	due = due[:min(len(due), maxOverdue)]
	if err := readProgress(ctx, t.db, due); err != nil {
		return nil, err
	}
	due = slices.DeleteFunc(due, func(b Batch) bool {
		return !b.EndedAt.IsZero() || b.Blocker() != 0 || !b.DueSince().Before(before)
	})
	return due, t.port.Conceal(ctx, due)
}

// DueSince returns since when a batch without a Blocker can end.
func (b Batch) DueSince() time.Time {
	return slices.MaxFunc([]time.Time{b.CreatedAt, b.CancelledAt, b.SettledAt}, time.Time.Compare)
}

// Cancel marks an open batch as cancelled. It then accepts no members, and ends without its following event. The
// caller cancels the deliveries of its Members. Cancel reports whether the batch is open.
func (t Table) Cancel(ctx context.Context, id int64) (open bool, err error) {
	if err := require(ctx, t.db); err != nil {
		return false, err
	}
	var changed []int64
	if err := t.db.Write(ctx, sqldb.Collect(&changed, scan.One, feature.SQL(t.db).cancel(named.Args{"id": id}))); err != nil {
		return false, fmt.Errorf("mark it as cancelled: %w", err)
	}
	return len(changed) > 0, nil
}

// Members returns the first events of an open batch after an event. Call it only for a batch that exists.
func (t Table) Members(ctx context.Context, id, after int64, limit int) ([]int64, error) {
	args := named.Args{"id": id, "after": after, "limit": limit}
	return sqldb.Find(ctx, t.db.Planned(), "read the members of a batch", scan.One[int64], feature.SQL(t.db).members, args)
}

// MembersAmong returns those of the events that a prune must keep, because a batch has not counted them yet.
func MembersAmong(ctx context.Context, db sqldb.Tables, tx sqldb.Writer, events []int64) (members []int64, err error) {
	if exists, err := feature.Has(ctx, db, "batch"); !exists || len(events) == 0 {
		return nil, err
	}
	err = tx.Write(ctx, sqldb.Query(&members, scan.One, feature.SQL(db).membersAmong, named.Args{"events": events}))
	if err != nil {
		return nil, fmt.Errorf("look for the members of open batches: %w", err)
	}
	return members, nil
}

// Prune returns the statements that delete some of the batches that ended more than keep ago.
func Prune(db sqldb.Tables, keep time.Duration) []sqldb.Statement {
	if !feature.Knows(db, "batch") {
		return nil
	}
	return []sqldb.Statement{feature.SQL(db).deleteEnded(named.Args{"keep": keep.Microseconds()})}
}
