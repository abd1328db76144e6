package schedule

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/waybill-go/waybill/internal/feature/declared"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/store"
)

const (
	// ownerKnownFor is how long a schedule can keep firing after a hand-over. A relay's poll usually keeps that much shorter.
	ownerKnownFor = 30 * time.Second
	// askAgain is how often a schedule of another service is checked for a hand-over.
	askAgain = 2 * time.Second
)

// isOwn reports whether a schedule belongs to the store's service, and makes it so if it has no owner yet.
func isOwn(ctx context.Context, st store.Store, log *slog.Logger, name string) (bool, error) {
	db, reg := st.Tables(), st.Info().Registry
	known := owners.Of(db)
	records, err := known.Current(ctx, db, ownerKnownFor)
	if err != nil {
		return false, err
	}
	fact, isOwned := records.Fact(owners.ScheduleKind, name)
	if !isOwned {
		fact = declared.Fact{Kind: owners.ScheduleKind, Name: name, Service: reg.Service()}
		if err := owners.Write(ctx, db, fact.Add(db)); err != nil {
			return sqldb.IsDenied(err), ignoreDenial(err) // a missing grant must not stop a schedule that nobody else has
		}
		if records, err = known.Current(ctx, db, 0); err != nil {
			return false, err
		}
		fact, _ = records.Fact(owners.ScheduleKind, name)
	}
	if records.Same(fact.Service, reg.Service()) {
		return true, nil
	}
	known.LogCollisions(log, records, reg)
	return false, nil
}

func ignoreDenial(err error) error {
	if sqldb.IsDenied(err) {
		return nil
	}
	return err
}

// checkOwner keeps a program from changing the keys of another service's schedule.
func (t KeyTable) checkOwner(ctx context.Context, name string) (err error) {
	records := owners.Of(t.db).Since(time.Now().Add(-ownerKnownFor))
	if records == nil {
		if records, err = owners.Read(ctx, t.db); err != nil {
			return err
		}
	}
	for _, collision := range records.Collisions(t.store.Info().Registry) {
		if collision.IsSchedule && collision.Name == name {
			return errors.New(collision.Error())
		}
	}
	return nil
}

// isOthers reports whether the store knows that a schedule belongs to another service.
func isOthers(st store.Store, name string) bool {
	records := owners.Of(st.Tables()).Records()
	fact, isOwned := records.Fact(owners.ScheduleKind, name)
	return isOwned && !records.Same(fact.Service, st.Info().Registry.Service())
}
