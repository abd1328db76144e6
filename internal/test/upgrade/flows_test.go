//go:build system || soak

package upgrade_test

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"sync"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// recordedAt is the time of the store in testdata/format4/flows.go.
var recordedAt = time.Date(2027, 1, 4, 6, 0, 0, 0, time.UTC)

// arrivals has what receivers have got. It maps a receiver and a key to the numbers of their events, in order.
type arrivals map[string]string

// flowProgram declares the receivers and schedules of testdata/format4/flows.go.
type flowProgram struct {
	*testBundle
	store store.Store

	mu  sync.Mutex
	got arrivals
}

type entry struct {
	Key string
	N   json.Number
}

func (b *testBundle) flowProgram() *flowProgram {
	p, reg := &flowProgram{testBundle: b}, waybill.NewRegistry("shop")
	key := waybill.KeyOf(func(e entry) string { return e.Key })
	for name, flow := range map[string]*waybill.Flow{
		"ledger": {Key: key, Ordered: true},
		"mail":   {Key: key, PerKey: waybill.Limit{Rate: 1, Per: time.Hour}},
		"export": nil,
		"time":   nil,
		"last":   nil,
	} {
		reg.Add(waybill.Receiver{Key: name, Event: name, Run: p.receive, Options: waybill.Options{Flow: flow}})
	}
	for name, spec := range map[string]string{
		"hourly": "@hourly", "interval": "@every 120m", "berlin": "CRON_TZ=Europe/Berlin 0 7,8 */2 * 1",
	} {
		waybill.Every(reg, name, spec, func(at time.Time) waybill.Event { return entryEvent("time", name, at.Hour()) })
	}
	b.options.Registry = reg
	return p
}

func entryEvent(name, key string, n int) waybill.Event {
	return waybill.Event{Name: name, Payload: fmt.Appendf(nil, `{"Key":%q,"N":%d}`, key, n)}
}

func (p *flowProgram) receive(_ context.Context, d *waybill.Delivery) error {
	var e entry
	if err := json.Unmarshal(d.Event.Payload, &e); err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	name := d.Receiver + " " + e.Key
	if d.Target != "" && d.Target != e.Key {
		name += " to " + d.Target
	}
	p.got[name] = strings.TrimSpace(p.got[name] + " " + e.N.String())
	return nil
}

// start opens the store at a time after the recording.
func (p *flowProgram) start(after time.Duration) {
	p.store = p.open()
	setClock(p.store, recordedAt.Add(after))
}

// expect runs until the deliveries have arrived. Then it delivers one more event, so that others have
// time to arrive too.
func (p *flowProgram) expect(want arrivals) {
	p.Helper()
	p.got = arrivals{}
	defer func() {
		p.Helper()
		delete(p.got, "last one")
		p.equal("arrivals", p.got, want)
	}()
	fireLast := sync.OnceFunc(func() {
		_, err := p.store.FireAll(p.Context(), entryEvent("last", "one", 1))
		p.must(err)
	})
	p.runUntil(p.store, func() bool {
		p.mu.Lock()
		got := maps.Clone(p.got)
		p.mu.Unlock()
		for name := range want {
			if len(got[name]) < len(want[name]) {
				return false
			}
		}
		fireLast()
		return got["last one"] != ""
	})
}

func TestFlowsOfFormat4(t *testing.T) {
	onOlderStores(t, func(b *testBundle) {
		b.load(4).migrate()
		p := b.flowProgram()

		// Leases have expired. Rates, the backoff and the schedules have half an hour left.
		p.start(30 * time.Minute)
		p.expect(arrivals{"ledger running": "1 2 3", "ledger queued": "1 2 3", "ledger unseen": "1 2 3", "mail vip": "1 1 1"})

		// A schedule fires the time that it has missed only if it has kept its identity.
		p.start(90 * time.Minute)
		_, err := p.store.FireAll(b.Context(), entryEvent("ledger", "blocked", 5), entryEvent("ledger", "backoff", 4))
		b.must(err)
		p.expect(arrivals{
			"ledger backoff": "1 2 3 4", "mail acme": "2", "export all": "2", "time hourly": "7", "time berlin": "7",
		})

		p.start(160 * time.Minute)
		retried, _, err := ops.Retry(b.Context(), p.store, store.Filter{Receiver: "ledger"}, ops.Action{By: "ann"})
		b.must(err)
		b.equal("retried", retried, 1)
		p.expect(arrivals{
			"ledger blocked": "2 3 4 5", "mail acme": "3", "export all": "3", "time hourly": "8", "time interval": "8",
		})
		owed := b.rows("SELECT count(*) FROM new.delivery WHERE receiver IN ('ledger', 'mail', 'export')")
		b.equal("owed deliveries", owed, []string{"0"})
	})
}
