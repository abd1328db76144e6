//go:build soak

package postgres

import (
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
)

// TestAYearOfDeliveries goes through a year with 500 deliveries a day, a 2,000th of a million.
// Then the tables must be about as large as after three months. Without a prune they would be
// four times as large:
//
//	go test -tags soak -run AYear -v ./store/postgres
func TestAYearOfDeliveries(t *testing.T) {
	const events, day = 250, 24 * time.Hour
	pool := newPool(t, services.Postgres(t), 1)
	migrate(t, pool)
	s := newPlanStore(t, pool, "mail", "search")
	pid := count(t, pool, "SELECT pg_backend_pid()")
	var largest [12]int64 // of each month
	var total store.Pruned
	var used time.Duration
	for n := range 360 {
		s.SetClockOffset(time.Duration(n) * day)
		deliverADay(t, s, events)
		before := serverTime(pid)
		for after := int64(0); ; {
			pruned, err := s.Prune(t.Context(), store.PruneRequest{Keep: month, After: after})
			if err != nil {
				t.Fatal(err)
			}
			total.Events += pruned.Events
			total.Attempts += pruned.Attempts
			if after = pruned.Next; after == 0 {
				break
			}
		}
		used += serverTime(pid) - before
		run(t, pool, "VACUUM waybill.event, waybill.delivery, waybill.history") // as autovacuum does on large tables
		database, err := s.Database(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		largest[n/30] = max(largest[n/30], database.Bytes)
	}
	for i, bytes := range largest {
		t.Logf("month %2d: at most %.1f MB", i+1, float64(bytes)/1e6)
	}
	t.Logf("pruned %d events and %d attempts, with %.1f µs of the server's time for each row",
		total.Events, total.Attempts, float64(used.Microseconds())/float64(total.Events+total.Attempts))
	if largest[11] > largest[2]*5/4 {
		t.Errorf("the tables have %d bytes after a year, and had %d in the third month", largest[11], largest[2])
	}
}

// deliverADay fires events and settles their deliveries.
func deliverADay(t *testing.T, s *Store, events int) {
	t.Helper()
	fired := make([]any, events)
	for i := range fired {
		event := benchEvent(i)
		event.Name = "filled" // as the receivers expect it
		fired[i] = event
	}
	if _, err := s.FireAll(t.Context(), fired...); err != nil {
		t.Fatal(err)
	}
	for {
		taken, err := s.Take(t.Context(), waybill.TakeRequest{Worker: "worker", Messages: claimIn(t, s, 500, "mail", "search")})
		if err != nil {
			t.Fatal(err)
		}
		if len(taken) == 0 {
			return
		}
		var acks []store.Ack
		for _, d := range taken {
			acks = append(acks, store.Ack{Message: d.Claim(), Status: waybill.Succeeded, Answer: "200 OK"})
		}
		if _, err := s.Ack(t.Context(), acks); err != nil {
			t.Fatal(err)
		}
	}
}
