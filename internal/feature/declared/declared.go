// Package declared keeps the facts that govern everybody's rows, such as how long a service keeps its events. A process
// that only followed its own settings would apply them to the rows of other services too.
//
// Each fact is one row, so a new kind needs no migration. A release ignores the kinds that it doesn't know.
package declared

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/feature/plug"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store"
)

// Plug only names the table. The features that declare something run their own services.
var Plug = plug.Feature{Tables: []string{"declaration"}}

// Kind says what a Fact is about. The package that uses a kind defines it.
type Kind string

// Fact is one row. There is at most one for each kind and name.
type Fact struct {
	Kind    Kind   `dashboard:"show"`
	Name    string `dashboard:"show"`
	Service string `dashboard:"show"`
	Value   string `dashboard:"show"`
	Since   time.Time
}

// Table is the table declaration.
type Table struct{ db sqldb.Tables }

// TableOf returns the Table of a store. Inside a transaction it works in that transaction.
func TableOf(st store.Store) Table { return Table{st.Tables()} }

// statements are the texts for one database. Those that write have a parameter for each column but the time.
type statements struct {
	ofKind string // returns the rows of @kind, by name
	all    string // returns the kind too, and sorts by name
	add    string // leaves an existing row as it is
	set    string // replaces it
	update string // is set, but only while the row has the @service and the @old value
}

var feature = sqldb.NewFeature("declarations", &postgres, &mysql, &sqlite)

// Read returns the facts of some kinds. That takes one round trip where the database allows it, which other reads can share.
func (t Table) Read(ctx context.Context, kinds []Kind, others ...sqldb.Statement) ([]Fact, error) {
	found, reads := make([][]Fact, len(kinds)), make([]sqldb.Statement, len(kinds))
	for i, kind := range kinds {
		read := func(r scan.Row, f *Fact) error {
			f.Kind = kind
			return r.Scan(&f.Name, &f.Service, &f.Value, scan.Time(&f.Since))
		}
		reads[i] = sqldb.Query(&found[i], read, feature.SQL(t.db).ofKind, named.Args{"kind": string(kind)})
	}
	if err := t.db.Read(ctx, append(reads, others...)...); err != nil {
		return nil, fmt.Errorf("read the declarations: %w", err)
	}
	return slices.Concat(found...), nil
}

// ReadAll returns the statement that reads the facts of all kinds.
func ReadAll(db sqldb.Tables, into *[]Fact) sqldb.Statement {
	read := func(r scan.Row, f *Fact) error {
		return r.Scan((*string)(&f.Kind), &f.Name, &f.Service, &f.Value, scan.Time(&f.Since))
	}
	return sqldb.Query(into, read, feature.SQL(db).all)
}

// Add writes a fact unless its kind and name already have one. Read tells you whose is stored.
func (t Table) Add(ctx context.Context, f Fact) error { return t.write(ctx, f, f.Add(t.db)) }

// Set writes a fact in place of any other with its kind and name.
func (t Table) Set(ctx context.Context, f Fact) error { return t.write(ctx, f, f.Set(t.db)) }

func (t Table) write(ctx context.Context, f Fact, write sqldb.Statement) error {
	if err := t.db.Write(ctx, write); err != nil {
		return fmt.Errorf("record the %s of %q: %w", f.Kind, f.Name, err)
	}
	return nil
}

// Add returns the statement of Table.Add.
func (f Fact) Add(db sqldb.Tables) sqldb.Statement { return sqldb.Exec(feature.SQL(db).add, f.args()) }

// Set returns the statement of Table.Set.
func (f Fact) Set(db sqldb.Tables) sqldb.Statement { return sqldb.Exec(feature.SQL(db).set, f.args()) }

// Update returns a statement that gives the fact a new value, unless it has changed since it was read.
func (f Fact) Update(db sqldb.Tables, value string) sqldb.Statement {
	old := named.Args{"old": f.Value}
	f.Value = value
	return sqldb.Exec(feature.SQL(db).update, f.args(), old)
}

func (f Fact) args() named.Args {
	return named.Args{"kind": string(f.Kind), "name": f.Name, "service": f.Service, "value": f.Value}
}
