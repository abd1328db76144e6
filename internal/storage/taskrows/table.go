package taskrows

import (
	"context"
	"fmt"
	"math"
	"strings"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// Table has the methods of Store that are only statements. Store describes them.
type Table struct {
	db         sqldb.Tables
	deliveries waybill.Rows
}

// NewTable returns the Table of a store. Both arguments are that store.
func NewTable(db sqldb.Tables, deliveries waybill.Rows) Table { return Table{db, deliveries} }

// statements are the texts for one database.
type statements struct {
	// find returns the ids of the @limit newest events with a dedupe key from @first to @last and with the name
	// @event, unless that is empty. It also returns the event that is owed with @unique_key.
	find string
	// These follow the FROM of a query for the rows of @receiver. One of conditions follows the first two.
	owed, failed string
	dueAgain     string // the rows whose retry is due
	conditions   func(State) []Condition

	receivers string
	succeeded string // returns the id and the event's UID of those @ids of @receiver that are Completed
	lastRuns  string // returns the fields of Run for @ids, with runsByKind

	rewrite string
	types   string // ends with countByType

	failedExamples func(hasFailed string) string

	unlabelledOwed, unlabelledArchived string // return the events of @receiver's rows that lack a dedupe key

	queued         queuedReader
	mayReadHistory permission

	// prunedEvents returns the name, UID and headers of the tasks among @events that can have an archived copy. A large
	// event is suppressed and has lost its history by then, so it is always returned.
	prunedEvents string
	recordPruned string
	expirePruned string // deletes a limited number of rows that are older than @kept microseconds
	readPruned   string
	forgetPruned string
}

var feature = sqldb.NewFeature("tasks of the Asynq Outbox", &postgres, &mysql, &sqlite)

// keyStatements are those of FreeKey. The MySQL store has its own FreeKey, because it must also lock the key.
type keyStatements struct {
	secondKey  string // returns the id and the headers of the event that is owed with @key
	mayFreeKey permission
	freeKey    string
}

var uniqueKeys = map[*sqldb.Dialect]*keyStatements{sqldb.Postgres: &postgresKeys, sqldb.SQLite: &sqliteKeys}

func (t Table) Find(ctx context.Context, search Search) ([]int64, error) {
	first, last := search.Labels()
	return sqldb.Find(ctx, t.db, "look up a task", scan.One[int64], feature.SQL(t.db).find, named.Args{
		"first":      first,
		"last":       last,
		"event":      search.Event,
		"limit":      Newest,
		"ordered":    sqldb.OrNull(stored.OrderedLabel(search.ID)),
		"unique_key": sqldb.OrNull(search.UniqueKey),
	})
}

// rowsOf returns the column with the delivery's id, and the beginning of a query, for a state other than Completed.
func (s *statements) rowsOf(state State) (id, from string) {
	if state.Settled() {
		return `delivery_id`, s.failed
	}
	return `id`, s.owed
}

// list selects the id and the time of the first @limit rows of @receiver in a state.
func (s *statements) list(state State) string {
	const end = ` ORDER BY 2, 1 LIMIT @limit`
	id, from := s.rowsOf(state)
	var queries []string
	for _, c := range s.conditions(state) {
		queries = append(queries, `SELECT * FROM (SELECT `+id+`, `+c.At+` FROM `+from+c.SQL+end+`) AS part`)
	}
	return `SELECT * FROM (` + strings.Join(queries, ` UNION ALL `) + `) AS entries` + end
}

func (t Table) List(ctx context.Context, s Selection, limit int) ([]Entry, error) {
	if limit < 0 {
		limit = math.MaxInt
	}
	text := feature.SQL(t.db).list(s.State)
	read := func(r scan.Row, e *Entry) error { return r.Scan(&e.ID, scan.Time(&e.At)) }
	args := named.Args{"receiver": s.Receiver, "limit": limit}
	return sqldb.Find(ctx, t.db.Searching(), "list tasks", read, text, args)
}

func (t Table) Rewrite(ctx context.Context, delivery int64, payload, headers string) (bool, error) {
	var events []int64
	args := named.Args{"id": delivery, "payload": payload, "headers": headers}
	if err := t.db.Write(ctx, sqldb.Query(&events, scan.One, feature.SQL(t.db).rewrite, args)); err != nil {
		return false, fmt.Errorf("replace the payload of a task: %w", err)
	}
	return len(events) > 0, nil
}

func (t Table) FreeKey(ctx context.Context, key string, expired func(headers map[string]string) bool) (bool, error) {
	sql := uniqueKeys[t.db.Dialect()]
	var holders []waybill.Event
	read := func(r scan.Row, e *waybill.Event) error {
		var headers []byte
		err := r.Scan(&e.ID, &headers)
		e.Headers = scan.Headers(headers)
		return err
	}
	// This is a Write, because a transaction of SQLite that begins with a read cannot wait for the write lock later.
	if err := t.db.Write(ctx, sqldb.Query(&holders, read, sql.secondKey, named.Args{"key": key})); err != nil {
		return false, fmt.Errorf("find the event with a unique key: %w", err)
	}
	if len(holders) == 0 {
		return true, nil
	}
	if !expired(holders[0].Headers) {
		return false, nil
	}
	if allowed, err := sql.mayFreeKey(ctx, t.db); !allowed {
		return false, err
	}
	if err := t.db.Write(ctx, sqldb.Exec(sql.freeKey, named.Args{"key": key, "event": holders[0].ID})); err != nil {
		return false, fmt.Errorf("free the unique key of event %d: %w", holders[0].ID, err)
	}
	return true, nil
}

func (t Table) Cancelled(ctx context.Context, id int64) (bool, error) {
	if allowed, err := MayReadHistory(ctx, t.db); !allowed {
		return false, err
	}
	found, err := t.deliveries.Lookup(ctx, []int64{id})
	return len(found) == 1 && found[0].Status == waybill.Cancelled, err
}

// MayReadHistory reports whether the role can look up finished deliveries.
func MayReadHistory(ctx context.Context, db sqldb.Tables) (bool, error) {
	return feature.SQL(db).mayReadHistory(ctx, db)
}

// permission checks a grant before its use, because in PostgreSQL an error would end the caller's transaction.
type permission func(context.Context, sqldb.Tables) (bool, error)

func alwaysAllowed(context.Context, sqldb.Tables) (bool, error) { return true, nil }

func allowedIf(text string) permission {
	return func(ctx context.Context, db sqldb.Tables) (bool, error) {
		return sqldb.FindOne(ctx, db, "check a permission", scan.One[bool], text)
	}
}
