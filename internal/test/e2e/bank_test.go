//go:build system || soak

package e2e

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"time"

	"github.com/waybill-go/waybill"
)

const (
	bankRecord = "BANK_RECORD" // the environment variable with the path of the record
	bankLease  = 2 * time.Second
)

// booking is an event of an account, which is its key.
type booking interface{ account() string }

type (
	deposited struct{ Account string }
	withdrawn struct{ Account string }
	requested struct{ Account string } // a statement; it is no booking
)

func (e deposited) account() string { return e.Account }
func (e withdrawn) account() string { return e.Account }

// bankRules has the rules of the bank's receivers. Operators may lower these limits.
var bankRules = map[string]waybill.Flow{
	"ledger": {Ordered: true, Limit: waybill.Limit{Concurrency: 500}},
	"feed":   {Ordered: true, SkipFailed: true},
	"cache":  {Ordered: true, Latest: true},
	"export": {Limit: waybill.Limit{Concurrency: 3}, PerKey: waybill.Limit{Concurrency: 2}},
	"mail":   {Limit: waybill.Limit{Rate: 50, Burst: 4}, PerKey: waybill.Limit{Rate: 30, Burst: 2}},
}

// bank returns receivers that write the start and the end of each run to a record.
func bank(path string) *waybill.Registry {
	reg := waybill.NewRegistry("shop")
	reg.AddLane(waybill.DefaultLane, waybill.LaneOptions{QueueLease: bankLease})
	waybill.Declare[deposited](reg, "money.deposited")
	waybill.Declare[withdrawn](reg, "money.withdrawn")
	waybill.Declare[requested](reg, "statement.requested")
	to := openRecord(path)
	onAccount(reg, to, "ledger", booking.account, 0)
	onAccount(reg, to, "feed", withdrawn.account, 0)
	onAccount(reg, to, "cache", booking.account, 5*time.Millisecond)
	onAccount(reg, to, "export", func(e requested) string { return e.Account }, 15*time.Millisecond)
	onAccount(reg, to, "mail", func(e requested) string { return e.Account }, 0)
	return reg
}

func onAccount[T any](reg *waybill.Registry, to *record, name string, key func(T) string, lasts time.Duration) {
	rules := bankRules[name]
	rules.Key = waybill.KeyOf(key)
	waybill.On(reg, name, func(ctx context.Context, event T) error {
		d := waybill.DeliveryFrom(ctx)
		line := entry{Kind: started, Process: os.Getpid(), Receiver: name, Event: d.Event.ID, Key: key(event), Taken: d.ClaimedAt.UnixMicro()}
		if d.LostRuns > 0 {
			line.Kind = restarted
		}
		write := func() {
			line.Expired = time.Since(d.ClaimedAt) >= d.Lease
			to.add(line)
		}
		write()
		time.Sleep(lasts + time.Duration(rand.IntN(8)/7)*2*time.Millisecond)
		err := outcomeOf(d)
		switch {
		case err == nil:
			line.Kind = succeeded
		case waybill.IsPermanent(err):
			line.Kind = failed
		default:
			line.Kind = postponed
		}
		write()
		return err
	}, waybill.Options{Flow: &rules, Lease: bankLease, Backoff: waybill.Backoff{Base: 20 * time.Millisecond}})
}

// outcomeOf fails or defers about one run in twenty.
func outcomeOf(d *waybill.Delivery) error {
	switch id := d.Event.ID; {
	case id%41 == 1 && d.Attempt == 1:
		return errors.New("the destination is down")
	case id%101 == 2 && d.Attempt == 1 && d.DeferredAt.IsZero():
		return waybill.Defer(30 * time.Millisecond)
	case id%97 == 3 && rand.IntN(3) > 0:
		return waybill.Permanent(errors.New("the destination refuses it"))
	}
	return nil
}
