package unmatched

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// rowsAtOnce is how many rows one statement changes.
const rowsAtOnce = 500

// Table is the tables unmatched and old_name.
type Table struct {
	db  sqldb.Tables
	sql *statements
}

// In returns the Table of a store. Inside a transaction it works in that transaction.
func In(db sqldb.Tables) Table { return Table{db.Searching(), feature.SQL(db)} }

// Groups takes one step in the index for each group, however many rows there are.
func (t Table) Groups(ctx context.Context) (groups []Group, err error) {
	if err := t.db.Read(ctx, t.Statement(&groups)); err != nil {
		return nil, fmt.Errorf("read the names of unmatched events: %w", err)
	}
	return Compare(groups), nil
}

// Statement is Groups for a caller that has other reads too. Pass the result to Compare.
func (t Table) Statement(into *[]Group) sqldb.Statement {
	return sqldb.Query(into, scanGroup, t.sql.groups)
}

func scanGroup(r scan.Row, g *Group) error {
	var givenTo string
	var isOld bool
	err := r.Scan(&g.Receiver, (*string)(&g.Cause), &g.Name, &g.Service, &givenTo,
		scan.Time(&g.Since), scan.Time(&g.givenAt), &isOld, scan.Time(&g.now))
	if !isOld {
		g.NewUntil = g.Since.Add(NewFor)
	}
	if !g.givenAt.IsZero() {
		g.openUntil = g.givenAt.Add(openFor)
	}
	return cmp.Or(err, g.GivenTo.read(givenTo))
}

func (g Group) args(after int64, limit int) named.Args {
	return named.Args{
		"receiver": g.Receiver, "cause": string(g.Cause), "name": g.Name, "service": g.Service, "hash": g.GivenTo.Hash(),
		"after": after, "limit": limit,
	}
}

// next returns the first events after one that a statement selects in a group.
func (t Table) next(ctx context.Context, g Group, after int64, text string, more ...any) ([]int64, error) {
	more = append(slices.Clip(more), g.args(after, rowsAtOnce))
	return sqldb.Find(ctx, t.db, "find the unmatched events named "+g.Name, scan.One[int64], text, more...)
}

// each calls change with what a statement selects in a group, until it selects nothing.
func (t Table) each(ctx context.Context, g Group, change func(events []int64) error, text string, more ...any) error {
	for after := int64(0); ; {
		events, err := t.next(ctx, g, after, text, more...)
		if err == nil && len(events) > 0 {
			after, err = events[len(events)-1], change(events)
		}
		if err != nil || len(events) == 0 {
			return err
		}
	}
}

func (t Table) deleteAll(ctx context.Context, g Group, text string, more ...any) error {
	return t.each(ctx, g, func(events []int64) error {
		if err := t.db.Write(ctx, t.delete(g.Receiver, events)); err != nil {
			return fmt.Errorf("delete the marks of %d events named %s: %w", len(events), g.Name, err)
		}
		return nil
	}, text, more...)
}

func (t Table) delete(receiver string, events []int64) sqldb.Statement {
	return sqldb.Exec(t.sql.delete, named.Args{"receiver": receiver, "ids": events})
}

// makeOld keeps a name from ever being new again, although its marks go.
func (t Table) makeOld(name, service string) sqldb.Statement {
	return sqldb.Exec(t.sql.makeOld, named.Args{"name": name, "service": service})
}
