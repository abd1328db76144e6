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
// nobody so far.
func (t Table) Cancel(ctx context.Context, events []int64, receiver string) (cancelled int, err error) {
	for some := range slices.Chunk(events, rowsAtOnce) {
		marks, err := t.marksOf(ctx, some)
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
		if writes != nil {
			err = t.db.Write(ctx, writes...)
		}
		if err != nil {
			return 0, err
		}
	}
	return cancelled, nil
}

// Clear deletes all rows, so that their events are neither reported nor given to a receiver.
func (t Table) Clear(ctx context.Context) error {
	groups, err := t.Groups(ctx)
	for i := 0; i < len(groups) && err == nil; i++ {
		err = t.deleteAll(ctx, groups[i], t.sql.first)
	}
	return err
}

// Marked returns the marked ones among some events, or among the members of a batch. If it gets both, both have to match.
func (t Table) Marked(ctx context.Context, events []int64, batch int64) (marked []int64, err error) {
	for some := range slices.Chunk(events, rowsAtOnce) {
		marks, err := t.marksOf(ctx, some)
		if err != nil {
			return nil, err
		}
		for _, m := range marks {
			marked = append(marked, m.event)
		}
	}
	if batch == 0 || (events != nil && marked == nil) {
		return marked, nil
	}
	members, err := sqldb.Find(ctx, t.db, "find the members that wait for a first receiver", scan.One[int64], t.sql.ofBatch,
		named.Args{"batch": batch})
	return slices.DeleteFunc(members, func(id int64) bool { return events != nil && !slices.Contains(marked, id) }), err
}

type givenMark struct {
	event   int64
	givenTo Names
}

func (t Table) marksOf(ctx context.Context, events []int64) ([]givenMark, error) {
	read := func(r scan.Row, m *givenMark) error {
		var givenTo string
		return cmp.Or(r.Scan(&m.event, &givenTo), m.givenTo.read(givenTo))
	}
	return sqldb.Find(ctx, t.db, "find the events that wait for a first receiver", read, t.sql.marksOf, named.Args{"ids": events})
}
