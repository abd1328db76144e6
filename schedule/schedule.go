// Package schedule gives each of your customers their own schedule. You declare once what fires, with [waybill.EveryKey]:
//
//	waybill.EveryKey(reg, "report", func(customer string, at time.Time) (ReportDue, error) {
//		return ReportDue{customer, at}, nil
//	})
//
// Then you call [Set] or [Delete] wherever a customer saves their settings, in the same transaction:
//
//	err := schedule.Set(ctx, store, tx, "report", "acme", "CRON_TZ=Europe/Berlin 0 6 * * *")
//
// Each time fires once, however many relays you run. docs/customer-schedules.md has the details.
package schedule

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/testhook"
	feature "github.com/waybill-go/waybill/internal/feature/schedule"
	"github.com/waybill-go/waybill/store"
)

// ErrInvalid matches the errors for an expression or a key that can't be used. Their text says what to correct, and only
// quotes the input, so you can show it to whoever entered that. Your transaction can continue. A problem of the machine,
// such as missing zone files, doesn't match it.
var ErrInvalid = feature.ErrInvalid

// Set gives a key its times, or changes them, as part of your transaction. The name is that of a schedule which your
// program has declared with [waybill.EveryKey]. The key is any text of 1 to 255 bytes, such as a customer's id. The spec
// is a cron expression or an interval as for [waybill.Every], and its times must be at least a minute apart. A
// mistake such as "*/90 * * * *" is refused, unless the key already has that very spec.
//
// The new times start now. A time that was already due still fires, so saving the same spec again has no effect, and
// nothing depends on how far behind the relays are. Until your transaction ends, only this key waits.
//
// If the same transaction also fires events for ordered receivers, call Set before you fire them. Doing it afterwards
// slows down the relays.
//
// At REPEATABLE READ or SERIALIZABLE, Set and [Delete] can get a serialization failure if the key has just fired or
// changed. On MySQL, two transactions that create the same key can deadlock. In both cases, retry the transaction.
func Set(ctx context.Context, st store.Store, tx waybill.Tx, name, key, spec string) error {
	change := feature.KeyChange{Schedule: name, Key: key, Spec: spec, Now: testhook.Of(st).ScheduleTime()}
	return describe("set", name, key, feature.SetKey(ctx, st, tx, change))
}

// Delete ends the schedule of a key, as part of your transaction. Once you have committed, nothing more fires for it, not
// even a time that was already due. Events that have fired are still delivered. A key without a schedule is not an error.
//
// On PostgreSQL at SERIALIZABLE, Delete leaves a key that was created after your transaction's first query.
func Delete(ctx context.Context, st store.Store, tx waybill.Tx, name, key string) error {
	return describe("delete", name, key, feature.DeleteKey(ctx, st, tx, name, key))
}

// Times is the state of a key's schedule.
type Times struct {
	Spec  string
	Next  time.Time // the first time that hasn't fired, which is in the past while the key is late
	Last  time.Time // the latest time that has fired, or zero
	Error string    // why Next hasn't fired; it is meant for operators, and can quote your own errors
}

// Get returns the times of a key in UTC, or the zero value if the key doesn't have a schedule.
func Get(ctx context.Context, st store.Store, name, key string) (Times, error) {
	row, err := feature.GetKey(ctx, st, name, key)
	return Times{Spec: row.Spec, Next: row.Next, Last: row.FiredFor, Error: row.Error}, describe("read", name, key, err)
}

// describe leaves the errors for end users as they are.
func describe(verb, name, key string, err error) error {
	if err == nil || errors.Is(err, ErrInvalid) {
		return err
	}
	return fmt.Errorf("%s key %.255q of schedule %.255q: %w", verb, key, name, err)
}
