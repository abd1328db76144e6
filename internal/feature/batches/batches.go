// Package batches keeps groups of events, and fires the event that follows each group. Programs use it through package
// batch.
//
// A counter that each ack lowers would need the help of every other way to end a delivery, such as a cancel or a lost
// run. So nothing is counted, and the protocol does not know batches. A delivery is owed exactly while its row is in
// table delivery, and a batch is open while one of its members has such a row. These rules keep that correct:
//
//  1. A relay ends a batch in one transaction. It locks the batch's row, reads the deliveries and the history of all
//     members with one statement, fires the following event, and deletes the members.
//  2. A transaction that adds members shares that lock, and fails if the batch has ended. A run that adds members is
//     itself still owed, so no batch needs to be sealed.
//  3. A prune keeps the members of open batches. So the outcomes are counted only once, at the end, and a delivery that
//     was retried counts with its last outcome.
//  4. Relays do not write the row of an open batch, unless it cannot end. A write would fail the REPEATABLE READ
//     transactions that add members.
//  5. A cancel does not wait for the lock of rule 2, because the runs of a large batch can hold it without a gap.
//     In MySQL it does wait, but later transactions wait behind it.
//
// The columns counted, succeeded, failed and cancelled of table batch_member are unused, and MySQL lacks them.
//
// This file has the calls of programs, following.go the stored event, and ender.go the service of the relays. table.go
// has what operators, the poll and the prune read and change.
package batches

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store"
)

// ErrEnded is described in package batch.
var ErrEnded = errors.New("the batch has ended, has been cancelled, or does not exist")

// Request has the arguments of batch.Start.
type Request struct {
	Name          string
	WaitForFailed bool
	Then          any
	Members       []int64
}

// options is the column of that name. It stays after the end.
type options struct {
	Then          string   `json:"then"` // the name of the following event
	WaitForFailed bool     `json:"wait_for_failed,omitempty"`
	Ordered       []string `json:"ordered,omitempty"` // see following.ordered
}

const maxNameLength = 255

// Start writes a batch in a transaction of the program.
func Start(ctx context.Context, st store.Store, tx waybill.Tx, request Request) (id int64, err error) {
	name := request.Name
	if len(name) > maxNameLength || !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl) {
		return 0, fmt.Errorf("its name %.40q: use at most %d bytes of UTF-8, without control characters", name, maxNameLength)
	}
	ctx, db, err := tablesIn(ctx, st, tx)
	if err != nil {
		return 0, err
	}
	reg := st.Info().Registry
	next, err := planFollowing(ctx, reg, request.Then, name)
	if err != nil {
		return 0, err
	}
	args := named.Args{
		"name":       name,
		"next_event": jsonText(next),
		"options":    jsonText(options{next.Name, request.WaitForFailed, next.ordered(reg)}),
	}
	ids, err := addMembers(ctx, db, request.Members, sqldb.Exec(feature.SQL(db).insert, args))
	if err != nil {
		return 0, err
	}
	return ids[0], nil
}

// Add adds members to a batch.
func Add(ctx context.Context, st store.Store, tx waybill.Tx, id int64, members []int64) error {
	ctx, db, err := tablesIn(ctx, st, tx)
	if err == nil {
		_, err = addMembers(ctx, db, members, feature.SQL(db).share(named.Args{"id": id}))
	}
	return err
}

// AddBeside adds members to the open batches that have an event.
func AddBeside(ctx context.Context, st store.Store, tx waybill.Tx, event int64, members []int64) error {
	ctx, db, err := tablesIn(ctx, st, tx)
	if err == nil {
		_, err = addMembers(ctx, db, members, feature.SQL(db).shareOfEvent(named.Args{"event": event}))
	}
	return err
}

// tablesIn is port.Driver.TablesIn, with an error unless the tables can have batches.
func tablesIn(ctx context.Context, st store.Store, tx waybill.Tx) (context.Context, sqldb.Tables, error) {
	ctx, db, err := port.Of(st).TablesIn(ctx, tx)
	if err == nil {
		err = require(ctx, db)
	}
	return ctx, db, err
}

// membersAtOnce limits the members of one statement, because each statement has the time of one call.
const membersAtOnce = 10_000

// addMembers runs a statement that returns the ids of batches, and adds the members to them, all or none.
//
// It does not check that the events exist, because reading them would make SERIALIZABLE transactions conflict.
func addMembers(ctx context.Context, db sqldb.Tables, members []int64, batches sqldb.Statement) (ids []int64, err error) {
	if i := slices.IndexFunc(members, func(id int64) bool { return id <= 0 }); i >= 0 {
		return nil, fmt.Errorf("%d is not the id of an event: pass the ids that Fire has returned", members[i])
	}
	members = slices.Compact(slices.Sorted(slices.Values(members))) // two calls with the same members must not deadlock
	err = db.WriteInSteps(ctx, func(ctx context.Context, tx sqldb.Writer) error {
		if err := tx.Write(ctx, sqldb.Collect(&ids, scan.One, batches)); err != nil {
			return err
		}
		if len(ids) == 0 {
			return waybill.Permanent(ErrEnded)
		}
		for _, id := range ids {
			for some := range slices.Chunk(members, membersAtOnce) {
				if err := tx.Write(ctx, feature.SQL(db).addMembers(id, some)); err != nil {
					return err
				}
			}
		}
		return nil
	})
	if sqldb.IsDenied(err) {
		err = fmt.Errorf("%w: grant the role the permissions of docs/postgres.md or docs/mysql.md", err)
	}
	return ids, err
}

func jsonText(value any) string {
	text, _ := json.Marshal(value) // cannot fail on the types of this package
	return string(text)
}
