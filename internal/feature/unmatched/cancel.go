package unmatched

import (
	"cmp"
	"context"
	"slices"

	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// Cancel keeps marked events from reaching one receiver, or any if that is empty. It returns how many of them had reached
// nobody so far. With dryRun, it only counts.
func (t Table) Cancel(ctx context.Context, events []int64, receiver string, dryRun bool) (cancelled int, err error) {
	type mark struct {
		event   int64
		givenTo Names
	}
	read := func(r scan.Row, m *mark) error {
		var givenTo string
		return cmp.Or(r.Scan(&m.event, &givenTo), m.givenTo.read(givenTo))
	}
	for some := range slices.Chunk(events, rowsAtOnce) {
		marks, err := sqldb.Find(ctx, t.db, "find the events that wait for a first receiver", read, t.sql.marksOf, named.Args{"ids": some})
		var writes []sqldb.Statement
		for _, m := range marks {
			if len(m.givenTo) == 0 {
				cancelled++
			}
			givenTo := Names(slices.Compact(slices.Sorted(slices.Values(append(slices.Clone(m.givenTo), receiver)))))
			write := sqldb.Exec(t.sql.noteGiven, named.Args{
				"ids": []int64{m.event}, "hash": m.givenTo.Hash(), "given_to": givenTo.Text(), "given_hash": givenTo.Hash(), "counts": false,
			})
			if receiver == "" {
				write = t.delete("", []int64{m.event})
			}
			writes = append(writes, write)
		}
		if writes != nil && !dryRun {
			err = t.db.Write(ctx, writes...)
		}
		if err != nil {
			return 0, err
		}
	}
	return cancelled, nil
}
