package postgres

import (
	"fmt"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
)

const expireAllSQL = `
UPDATE waybill.delivery SET status = 'claimed', claimed_at = available_at, enqueued_at = available_at,
       lease_expires_at = available_at`

// reads returns how often f has searched an index, and how many entries it has read.
func (p *planTables) reads(index string, f func()) (searches, entries int) {
	p.Helper()
	counter := func(name string) int {
		return int(count(p, p.pool, "SELECT "+name+" FROM pg_stat_user_indexes WHERE indexrelname = '"+index+"'"))
	}
	flushCounters(p, p.pool)
	searches, entries = counter("idx_scan"), counter("idx_tup_read")
	f()
	flushCounters(p, p.pool)
	return counter("idx_scan") - searches, counter("idx_tup_read") - entries
}

func TestClaimsShareASearch(t *testing.T) {
	t.Parallel()
	const rows, claims, limit = 2_000, 40, 10
	var receivers []string
	for i := range 200 {
		receivers = append(receivers, fmt.Sprint("mail.", i))
	}
	for name, request := range map[string]store.ClaimRequest{
		"due":     {},
		"expired": {Expired: true},
		"lost":    {Expired: true, Lost: true, Passed: bubble.Start.Add(-30 * time.Minute)},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			p := newPlanTables(t, services.Postgres(t))
			p.fillDue(receivers, rows, 1)
			index := "delivery_due"
			if request.Expired {
				p.run(expireAllSQL)
				index = "delivery_claimed"
			}
			s := newPlanStore(t, p.pool, receivers...)
			stopPositionsClock(s) // so that only claims read
			// As in a relay, a poll has read the receivers' rules before the first claim.
			if _, err := s.Lanes(t.Context(), []string{waybill.DefaultLane}); err != nil {
				t.Fatal(err)
			}
			request.Relay, request.Receivers, request.Limit, request.Lease = "relay", receivers, limit, time.Minute
			searches, entries := p.reads(index, func() {
				for i := range int64(claims) {
					got, err := s.Claim(t.Context(), request)
					if err != nil || len(got) != limit || got[0].DeliveryID != i*limit+1 {
						t.Fatalf("claim %d got %v: %v", i, got, err)
					}
				}
			})
			if request.Expired { // each claimed row is also looked up by its id, in the same index
				searches -= claims * limit
			}
			if searches > 2*len(receivers) || entries > 2*rows {
				t.Errorf("%d claims searched %s %d times, and read %d entries for %d rows", claims, index, searches,
					entries, rows)
			}
		})
	}
}

// Claims from a list must not move their start past a row that the list lacks.
func TestAnOlderRowIsFoundBesideABacklog(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		p := newPlanTables(t, services.Postgres(t))
		p.fillDue(planLane, 1, 2)
		p.fillDue(planLane, 3_000, 1)
		s := newPlanStore(t, p.pool, planLane...)
		stopPositionsClock(s)
		if _, err := s.Release(t.Context(), store.ReleaseRequest{Claims: claimIn(t, s, 10, planLane...)[:1]}); err != nil {
			t.Fatal(err)
		}
		for range 22 { // a list has 2,000 rows
			if claimIn(t, s, 100, planLane...)[0].DeliveryID == 1 {
				return
			}
		}
		t.Error("the released row was not claimed")
	})
}
