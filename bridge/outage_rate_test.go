package bridge_test

import (
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/stores"
)

func perMinute(rate float64, burst int) waybill.Options {
	return waybill.Options{MaxAttempts: 1, Flow: &waybill.Flow{Limit: waybill.Limit{Rate: rate, Per: time.Minute, Burst: burst}}}
}

// briefOutage sends an event every 4 seconds, which is half of the rate, and lets the destination fail for 9 of them.
func (p *publisher) briefOutage() {
	p.feed(2, 4*time.Second)
	p.mu.Lock()
	p.back = time.Now().Add(9 * time.Second)
	p.mu.Unlock()
	p.feed(3, 4*time.Second)
}

func TestOutageBesideARate(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		p := newPublisher(t, db, 0, perMinute(30, 0))
		p.start()
		p.briefOutage()
		p.wantDoneWithin(10 * time.Second)
		p.briefOutage() // only now does the worker remember a recent success
		p.wantDoneWithin(10 * time.Second)
	})
}

func TestProbesLeaveALowRateToHealthyTenants(t *testing.T) {
	t.Parallel()
	bubble.Slow(t)
	for name, c := range map[string]struct {
		workers int
		gap     time.Duration
	}{"they use half of it": {1, 4 * time.Second}, "they are rare": {1, 50 * time.Second}, "four workers probe": {4, 4 * time.Second}} {
		bubble.Run(t, name, func(t *testing.T) {
			p := newPublisher(t, stores.SQLite(t), 0, perMinute(30, 10))
			for range c.workers {
				p.start()
			}
			p.post(20, "bad", 1)
			time.Sleep(50 * time.Second)
			// In a long outage, only probes run.
			p.db.Exec(`UPDATE #delivery SET deferred_at = ` + p.db.Time(p.began.Add(-time.Hour)) +
				`, available_at = ` + p.db.Time(p.began.Add(time.Hour)) + ` WHERE status = 'pending' AND available_at > ` + p.db.Time(time.Now()))
			const probes = "history WHERE outcome = 'deferred'"
			before := p.db.Count(probes)
			p.feed(int(100*time.Second/c.gap), c.gap)
			p.wantDoneWithin(10 * time.Second)
			if c.workers == 1 { // a worker that hasn't seen a success may use what the rate has left
				p.wantRows(probes, before+1, before+55/4) // an eighth of the rate, once it has found out
			}
		})
	}
}

func TestProbesLeaveTheBurstOfAQuota(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		hourly := waybill.Limit{Rate: 30, Per: time.Hour, Burst: 30}
		p := newPublisher(t, stores.SQLite(t), 0, waybill.Options{Flow: &waybill.Flow{Limit: hourly}})
		p.start()
		p.post(3, "bad", 1)
		time.Sleep(40 * time.Second)
		p.post(25, "", 1)
		p.wantDoneWithin(2 * time.Second)
	})
}
