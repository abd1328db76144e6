package window

import (
	"testing"
	"time"

	"github.com/waybill-go/waybill"
)

func TestSleepingWorkersSleepOnceBeforeABacklog(t *testing.T) {
	t.Parallel()
	// The workers take 4 messages each millisecond, and sleep for 1.3 s when there are none.
	sleeps := func(rules Rules) (n int) {
		now := time.Unix(1e9, 0)
		w, awake, next := New(now, rules), now, 0
		var rows []waybill.Row
		for ; next < 20_000; now = now.Add(time.Millisecond) {
			for i := 0; i < 4 && !now.Before(awake); i++ {
				if next == len(rows) {
					n, awake = n+1, now.Add(1300*time.Millisecond)
					break
				}
				rows[next].Status, rows[next].TakenAt = waybill.Running, now
				next++
			}
			if !now.Before(w.LookAt(now)) {
				w.Look(now, rows)
			}
			for range min(w.Room(), 100) {
				m := waybill.Message{DeliveryID: int64(len(rows) + 1), ClaimedAt: now}
				rows = append(rows, waybill.Row{Message: m, Status: waybill.Queued, EnqueuedAt: now})
				w.Sent(now, []waybill.Message{m})
			}
		}
		return n
	}
	if with, without := sleeps(Rules{Lease: time.Hour, Sleeps: true}), sleeps(Rules{Lease: time.Hour}); with != 1 || without < 2 {
		t.Errorf("workers slept %d times, and %d times without the rule; want once, and more often", with, without)
	}
}
