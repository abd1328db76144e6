package batches

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
)

// statements are the texts for one database. @id is a batch. For @parent, @receivers and @fired, the zero value is NULL.
type statements struct {
	format `sql:"optional"`
	// older has the same statements for tables without the columns of format.
	older *statements `sql:"optional"`

	insert     string // @name, @next_event, @options, @parent, @receivers; returns the id
	addMembers func(id int64, events []int64, receivers string) sqldb.Statement
	wasIssued  string // whether ids have been given out up to @event
	// showEvents returns the name and the definition of table event, if wasIssued only knows the events that still exist.
	showEvents string `sql:"optional"`

	// anyOpen returns 1 if a batch is open, and otherwise 0. mayRead returns that for the role's right to run it.
	anyOpen string
	mayRead string `sql:"optional"`

	// These return format.columns.
	one      string          // @id
	open     string          // the first @limit that are open, @after an id
	children string          // the first @limit that are nested in @id, @after an id
	newest   string          // the newest @limit, @before an id
	share    sqldb.Operation // those of @batches that accept members; keeps them from ending until the commit
	lock     string          // those of @ids that are open and that no other transaction locks; next_event follows
	progress string          // @id; its Progress follows

	// blockers returns for each watch the batch and a member that keeps it open: the watch's event, or else the newest
	// such member, or else 0.
	blockers func([]watch) sqldb.Statement
	// These return the first @limit members of @id @after an event: any, or those with such a delivery.
	members, owedMembers, failedMembers string
	memberships                         string // of @events
	failing                             string // each batch with failed deliveries: its id, its parent, their number and the oldest time

	// These are conditions for a statement of the store: see Condition. batches follows batch_id, as in "= 7".
	belongs  func(row, batches string) string
	isMember func(batches string) string
	inTree   func(id string) string // returns batches for the result of tree

	end        string          // @id; sets @fired and the totals @members, @succeeded, @failed and @cancelled
	setState   sqldb.Operation // @id, @state; skips a locked row
	setOptions sqldb.Operation // @id, @options; skips a locked row, except in MySQL
	cancel     sqldb.Operation // @id; returns it if it is open

	cancelledRows string          // the ids in the history of the cancelled deliveries of @id; a condition can follow
	failRows      sqldb.Operation // changes the outcome of these @rows; skips locked ones

	neededAmong   string          // those of @events that a prune must keep
	forgetEvents  sqldb.Operation // deletes the memberships of @events
	deleteEnded   sqldb.Operation // some batches that ended over @keep microseconds ago and are not needed; returns their ids
	deleteMembers string          // of @batches
}

// format writes the SQL that depends on the columns parent_id and receivers, which the tables of 0.8.0 don't have.
type format struct{ hasColumns bool }

// either returns the text for tables with the columns, or that for older tables.
func (f format) either(current, older string) string {
	if f.hasColumns {
		return current
	}
	return older
}

// columns are those of scanBatch.
func (f format) columns() string {
	return `id, name, options, state, created_at, cancelled_at, ended_at, COALESCE(fired_id, 0),
       members, succeeded, failed, cancelled, ` + f.either(`COALESCE(parent_id, 0), receivers`, `0, NULL`)
}

// receiversSQL is the list that applies to the member m of the batch b.
const receiversSQL = `COALESCE(m.receivers, b.receivers)`

// counts returns the condition that a receiver counts for the member m of the batch b. search is the database's function
// that finds a text in another, and quoted is the receiver as a JSON string.
func (f format) counts(search, quoted string) string {
	return f.either(`(b.receivers IS NULL OR `+search+`(`+receiversSQL+`, `+quoted+`) > 0)`, `true`)
}

// nested returns the last columns of statements.progress, given what follows FROM for the nested batches.
func nested(from string) string {
	return `(SELECT count(*) - count(ended_at) AS n, COALESCE(min(CASE WHEN ended_at IS NULL THEN id END), 0) AS oldest,
               count(cancelled_at) AS cancels, max(ended_at) AS last_end
          FROM ` + from + `) AS inside`
}

// tree returns a query for the ids of a batch and of those that are nested in it at any depth, unless they were cancelled.
// join adds the table of batches as child. A child is always newer, unless a row was edited, which must not cause a loop.
func tree(table, join, id string) string {
	return `WITH RECURSIVE tree (id) AS (
       SELECT id FROM ` + table + ` WHERE id = ` + id + ` UNION ALL
       SELECT child.id FROM tree ` + join + ` ON child.parent_id = tree.id
        WHERE child.id > tree.id AND child.cancelled_at IS NULL) SELECT id FROM tree`
}

var feature = sqldb.Feature[statements]{Name: "batches"}

// forBothFormats returns the statements of a database.
func forBothFormats(write func(format) *statements) *statements {
	current := write(format{hasColumns: true})
	current.hasColumns, current.older = true, write(format{})
	return current
}

// withWatches returns statements.blockers for a text that takes a JSON array as @watches.
func withWatches(text string) func([]watch) sqldb.Statement {
	return func(watches []watch) sqldb.Statement {
		return sqldb.Exec(text, named.Args{"watches": jsonText(watches)})
	}
}

// withMembers returns statements.addMembers for a text that takes @id, @events and @receivers.
func (f format) withMembers(text string) func(int64, []int64, string) sqldb.Statement {
	return func(id int64, events []int64, receivers string) sqldb.Statement {
		args := named.Args{"id": id, "events": events}
		if f.hasColumns {
			args["receivers"] = receivers
		}
		return sqldb.Exec(text, args)
	}
}

// tables is a database with the statements for its format.
type tables struct {
	db  sqldb.Tables
	sql *statements // nil if the tables are too old for batches, or belong to a store that a program has written itself
}

// known is open without asking the database.
func known(db sqldb.Tables) tables {
	switch {
	case !feature.Knows(db, "batch"):
		return tables{db, nil}
	case !db.Knows("batch.parent_id"):
		return tables{db, feature.SQL(db).older}
	}
	return tables{db, feature.SQL(db)}
}

// open notices a migration, because another process may already be using the new columns. After an error, sql is nil.
func open(ctx context.Context, db sqldb.Tables) (tables, error) {
	if _, err := feature.Has(ctx, db, "batch.parent_id"); err != nil {
		return tables{}, err
	}
	return known(db), nil
}

// mustOpen is open for a caller that can't do without batches.
func mustOpen(ctx context.Context, db sqldb.Tables) (tables, error) {
	t, err := open(ctx, db)
	switch {
	case db == nil:
		err = sqldb.Unsupported("this store has no batches: use one of package postgres, mysql or sqlite, or a type that embeds one")
	case err == nil && t.sql == nil:
		err = errors.New("the tables are too old for batches: run `bridge migrate`")
	}
	return t, err
}

// readLatest is Read without the snapshot of the program's transaction in MySQL, which could be old.
func (t tables) readLatest(ctx context.Context, reads ...sqldb.Statement) error {
	for i := range reads {
		reads[i].Uncommitted = true
	}
	return t.db.Read(ctx, reads...)
}

func jsonText(value any) string {
	text, _ := json.Marshal(value) // cannot fail on the types of this package
	return string(text)
}
