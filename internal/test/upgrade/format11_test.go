//go:build system || soak

package upgrade_test

import (
	"errors"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/ops"
)

// The tests in this file continue after testdata/format11/declarations.go.

// programOf opens the recording as a program of a service, an hour after it was made.
func (b *testBundle) programOf(service string, receivers ...waybill.Receiver) *flowProgram {
	p, reg := &flowProgram{testBundle: b}, waybill.NewRegistry(service)
	for _, r := range receivers {
		r.Run = p.receive
		reg.Add(r)
	}
	b.options.Registry = reg
	p.start(time.Hour)
	return p
}

var (
	lastReceiver = waybill.Receiver{Key: "last", Event: "last"} // for flowProgram.expect
	inOrder      = &waybill.Flow{Key: waybill.KeyOf(func(e entry) string { return e.Key }), Ordered: true}
)

// The service has been renamed, and still gets the work of its former name, but not that of the other "receipt".
func TestOwnersOfFormat11(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.load(11).migrate()
		p := b.programOf("accounts", lastReceiver,
			waybill.Receiver{Key: "ledger", Event: "invoice", Options: waybill.Options{Flow: inOrder}},
			waybill.Receiver{Key: "receipt", Event: "paid"})
		p.expect(arrivals{"ledger Müller": "1 2", "receipt billing": "1"})
		b.equal("the work of other services", b.rows(`
SELECT DISTINCT receiver FROM new.delivery JOIN new.event AS e ON e.id = event_id WHERE e.service <> 'shop'`),
			[]string{"waybill.plan.receipt@crm", "waybill.plan.trail"})
	})
}

func TestParkedWorkOfFormat11(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.load(11).migrate()
		p := b.programOf("crm", lastReceiver, waybill.Receiver{Key: "crm.receipt", Event: "paid"})
		_, err := ops.HandOver(b.Context(), p.store, ops.HandOverRequest{Receiver: "receipt", From: "crm", As: "crm.receipt"}, ops.Action{By: "ann"})
		b.must(err)
		p.expect(arrivals{"crm.receipt crm": "1"})
	})
}

func TestSubscriberOfFormat11(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.load(11).migrate()
		p := b.programOf("audit", lastReceiver,
			waybill.Receiver{Key: "trail", Event: "invoice", Options: waybill.Options{Subscribe: true, Flow: inOrder}})
		p.expect(arrivals{"trail Müller": "1 2"})
	})
}

// A program without any declarations follows the recorded ones.
func TestFiringOnFormat11(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.load(11).migrate()
		b.equal("services of the events with one dedupe key", b.rows("SELECT service FROM new.event WHERE name = 'paid'"), []string{"billing", "crm"})
		duplicate := waybill.ErrDuplicate
		for service, want := range map[string]error{"billing": duplicate, "accounts": duplicate, "crm": duplicate, "shop": nil} {
			if _, err := b.programOf(service).store.FireAll(b.Context(), withKey("paid", "paid-1")); !errors.Is(err, want) {
				b.Errorf("fire the recorded dedupe key in %s: got %v, want %v", service, err, want)
			}
		}

		_, err := b.programOf("accounts").store.FireAll(b.Context(), entryEvent("invoice", "Müller", 3))
		b.must(err)
		const newest = "(SELECT max(id) FROM new.event)"
		b.equal("unplanned deliveries", b.rows("SELECT receiver FROM new.delivery WHERE event_id = "+newest),
			[]string{"waybill.plan.ledger", "waybill.plan.trail"})
		b.equal("events that are kept for ten years", b.rows("SELECT count(*) FROM new.event WHERE keep_seconds = 315360000"), []string{"3"})
	})
}

// Each event is pruned after the time that its service has recorded, which is 400 days for billing.
func TestRetentionOfFormat11(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.load(11).migrate()
		b.exec("DELETE FROM new.delivery")
		b.options.Keep = 0
		st := b.programOf("shop").store
		for _, step := range []struct {
			days int
			want []string
		}{{20, []string{"billing", "crm"}}, {390, []string{"billing"}}, {410, nil}} {
			setClock(st, recordedAt.AddDate(0, 0, step.days))
			_, err := ops.Prune(b.Context(), st, 0, 0, ops.Action{By: "ann"})
			b.must(err)
			b.equal("services that still have their event", b.query("SELECT service FROM new.event WHERE name = 'paid'"), step.want)
		}
	})
}
