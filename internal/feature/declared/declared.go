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

// statements are the texts for one database. The two that write have a parameter for each column but the time.
type statements struct {
	ofKind string // returns the rows of @kind, by name
	add    string // leaves an existing row as it is
	set    string // replaces it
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

// Add writes a fact unless its kind and name already have one. Read tells you whose is stored.
func (t Table) Add(ctx context.Context, f Fact) error { return t.write(ctx, feature.SQL(t.db).add, f) }

// Set writes a fact in place of any other with its kind and name.
func (t Table) Set(ctx context.Context, f Fact) error { return t.write(ctx, feature.SQL(t.db).set, f) }

func (t Table) write(ctx context.Context, text string, f Fact) error {
	args := named.Args{"kind": string(f.Kind), "name": f.Name, "service": f.Service, "value": f.Value}
	if err := t.db.Write(ctx, sqldb.Exec(text, args)); err != nil {
		return fmt.Errorf("record the %s of %q: %w", f.Kind, f.Name, err)
	}
	return nil
}
