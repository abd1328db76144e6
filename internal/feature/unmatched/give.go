package unmatched

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// Give gives the marked events of new names to their receivers, the oldest first. Any number of processes can do that at once.
func (t Table) Give(ctx context.Context, groups []Group, receiversOf func(event, service string) []Receiver) error {
	var failures []error
	for _, g := range groups {
		if owed := g.owed(receiversOf(g.Name, g.Service)); len(owed) > 0 {
			give := func(events []int64) error { return t.give(ctx, g, owed, events) }
			failures = append(failures, t.each(ctx, g, give, t.sql.first))
		}
	}
	return errors.Join(failures...)
}

// GiveFirst is Give for the first events of one group, so its time doesn't depend on their number.
func (t Table) GiveFirst(ctx context.Context, g Group, receivers []Receiver) error {
	owed := g.owed(receivers)
	if len(owed) == 0 {
		return nil
	}
	events, err := t.next(ctx, g, 0, t.sql.first)
	if err != nil || len(events) == 0 {
		return err
	}
	return t.give(ctx, g, owed, events)
}

func (t Table) give(ctx context.Context, g Group, receivers []Receiver, events []int64) error {
	rows := named.Args{"ids": events, "hash": g.GivenTo.Hash()}
	writes := []sqldb.Statement{sqldb.Query(new([]int64), scan.One, t.sql.lock, rows)}
	givenTo, counts := slices.Clone(g.GivenTo), false
	for _, r := range receivers {
		writes = append(writes, sqldb.Exec(t.sql.placeholders, rows, named.Args{"to": stored.PlaceholderReceiver(r.Name)}))
		givenTo, counts = append(givenTo, r.Name), counts || !r.TakesAll
	}
	slices.Sort(givenTo)
	given := named.Args{"given_to": givenTo.Text(), "given_hash": givenTo.Hash(), "counts": counts}
	if err := t.db.Write(ctx, append(writes, sqldb.Exec(t.sql.noteGiven, rows, given))...); err != nil {
		return fmt.Errorf("give %s the earlier events named %s: %w", receivers[0].Name, g.Name, err)
	}
	return nil
}

// Tidy deletes the marks that have served their purpose, and records which names have become old.
func (t Table) Tidy(ctx context.Context, groups []Group, records *owners.Records) error {
	var failures []error
	for _, g := range groups {
		switch {
		case g.Cause != NoReceiver:
		case !g.givenAt.IsZero():
			if !g.IsNew() { // an ordered receiver's planner needs a mark for as long as its placeholder is waiting
				failures = append(failures, t.deleteAll(ctx, g, t.sql.planned))
			}
		case records.AllowsUnmatched(g.Name, g.Service):
			failures = append(failures, t.deleteAll(ctx, g, t.sql.first))
		case !g.IsNew():
			failures = append(failures, t.retire(ctx, g, records))
		}
	}
	return errors.Join(failures...)
}

// retire is for a name that hasn't found a receiver in time. If only "*" receives it, Fire can stop marking it. Every
// program has to read that fact, so it is only written for a name that is still being fired.
func (t Table) retire(ctx context.Context, g Group, records *owners.Records) (err error) {
	switch {
	case !g.NewUntil.IsZero():
		err = cmp.Or(t.db.Write(ctx, t.makeOld(g.Name, g.Service)), t.ForgetRepaired(ctx, g, nil))
	case !g.isReported() && !records.IsOldName(g.Name, g.Service):
		err = owners.Write(ctx, t.db, owners.OldName(g.Name, g.Service).Add(t.db))
	}
	if err != nil || g.isReported() {
		return err
	}
	return t.deleteAll(ctx, g, t.sql.first)
}
