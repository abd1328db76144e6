package sharedrate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/plug"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/storage/ready"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/store"
)

// On tables of an older format, claims leave out the receivers that share a rate, and all others keep running. The
// relay's log, its readiness check and the status say so until the migration.

// Plug is the feature.
var Plug = plug.Feature{Tables: []string{Table}, Prune: prune, LaneService: awaitMigration}

// ErrOldTables means that the store needs a migration first.
var ErrOldTables = errors.New("the tables are too old for a shared rate: run `bridge migrate`")

// TooOldFor returns ErrOldTables with the name of a receiver that has to wait.
func TooOldFor(receiver string) error {
	return fmt.Errorf("%s doesn't run, because %w", stored.ShownName(receiver), ErrOldTables)
}

// IsMember reports whether a receiver declares a shared rate. It can be nil.
func IsMember(r *waybill.Receiver) bool { return r != nil && r.Flow != nil && r.Flow.SharedRate != "" }

// IsDeclared reports whether any receiver of a program shares a rate.
func IsDeclared(reg *waybill.Registry) bool { return slices.ContainsFunc(reg.Receivers(""), IsMember) }

// Check returns ready.Busy if some of the receivers have to wait for a migration.
func Check(db sqldb.Tables, receivers []*waybill.Receiver) error {
	first := slices.IndexFunc(receivers, IsMember)
	if first < 0 || db.Knows(Table) {
		return nil
	}
	return ready.Busy{Err: TooOldFor(receivers[first].Key)}
}

const checkEvery = 2 * time.Second

func awaitMigration(relay plug.Relay) plug.Service {
	db := port.Of(relay.Store).Tables()
	receivers := relay.Store.Info().Registry.Receivers(relay.Lane)
	if db == nil || !slices.ContainsFunc(receivers, IsMember) {
		return plug.Service{}
	}
	var isTooOld atomic.Bool // the store also doesn't know the table while the database is unreachable
	check := func(ctx context.Context) {
		exists, err := db.Has(ctx, Table)
		if err != nil { // the relay reports an outage itself
			return
		}
		wasTooOld := isTooOld.Swap(!exists)
		if !exists && !wasTooOld {
			relay.LaneLog().Error("receivers with a shared rate are waiting for a migration", "error", Check(db, receivers))
		}
	}
	return plug.Service{
		CreateDue: check,
		Run: func(ctx context.Context) {
			check(ctx)
			for !db.Knows(Table) && clock.Sleep(ctx, checkEvery) {
				check(ctx)
			}
		},
		Describe: func(state *store.QueueState) {
			if !isTooOld.Load() || db.Knows(Table) {
				return
			}
			for _, r := range receivers {
				if IsMember(r) {
					state.AwaitingMigration = append(state.AwaitingMigration, r.Key)
				}
			}
		},
	}
}
