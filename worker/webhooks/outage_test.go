package webhooks

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
)

const day = 24 * time.Hour

func TestFailuresOfTheWholeEndpointSpendNoAttempt(t *testing.T) {
	t.Parallel()
	simulate(t, func(b *testBundle) {
		statuses := map[string]int{"hangs": hangs, "429": 429, "502": 502, "503": 503, "504": 504}
		b.answer = func(id string, _ int) int { return statuses[id] }
		b.start()
		b.fire(0, 50, "hangs", "429", "502", "503", "504")
		time.Sleep(20 * time.Second)
		for _, d := range b.wantDeliveries(waybill.Pending, 250-2) { // two requests hang
			if d.Attempts > 0 {
				b.Fatalf("a delivery to %s has spent an attempt", d.Target)
			}
		}
		for id := range statuses {
			if n := len(b.requestsTo(id)); n < 3 || n > 45 {
				b.Errorf("endpoint %s got %d requests, want 3 to 45", id, n)
			}
		}
	})
}

// An old backlog must not make each single failure a long pause.
func TestUnreliableEndpointCatchesUp(t *testing.T) {
	t.Parallel()
	simulate(t, func(b *testBundle) {
		b.answer = func(id string, _ int) int {
			if b.elapsed() < 10*time.Minute || len(b.requestsTo(id))%10 == 0 {
				return http.StatusServiceUnavailable
			}
			return http.StatusOK
		}
		b.start()
		b.fire(0, 100, "a")
		time.Sleep(12 * time.Minute)
		if n := len(b.accepted("a")); n != 100 {
			b.Errorf("%d of 100 have arrived 2 minutes after the outage", n)
		}
	})
}

func TestRefusedPayloadsDoNotStopTheOthers(t *testing.T) {
	t.Parallel()
	for refused, within := range map[int]time.Duration{4: 3 * time.Second, 20: time.Minute} {
		t.Run(fmt.Sprint(refused), func(t *testing.T) {
			t.Parallel()
			simulate(t, func(b *testBundle) {
				b.answer = func(_ string, n int) int {
					if n < refused {
						return http.StatusInternalServerError
					}
					return http.StatusOK
				}
				b.start()
				b.fire(0, refused+10, "a")
				time.Sleep(within)
				if n := len(b.accepted("a")); n != 10 {
					b.Fatalf("%d of the 10 other deliveries have arrived within %s", n, within)
				}
			})
		})
	}
}

func TestRetryAfterIsHonouredUpToAnHour(t *testing.T) {
	t.Parallel()
	for header, wait := range map[string]time.Duration{"120": 2 * time.Minute, "999999999": time.Hour} {
		simulate(t, func(b *testBundle) {
			b.answer = func(string, int) int { return http.StatusTooManyRequests }
			b.retryAfter = header
			b.start()
			b.fire(0, 1, "a")
			time.Sleep(wait + wait/2 + time.Minute/2)
			if seen := b.requestsTo("a"); len(seen) != 2 || seen[1].at.Sub(seen[0].at) < wait {
				b.Errorf("Retry-After %s: got the requests %v, want a second one after %s", header, seen, wait)
			}
		})
	}
}

func TestDeadAndHangingEndpointsDoNotDelayOthers(t *testing.T) {
	t.Parallel()
	const events = 18 // seconds: longer than the timeout
	var ids []string
	for i := range 50 {
		ids = append(ids, fmt.Sprint(i))
	}
	// percentile returns the 99th percentile of the time from Fire to the answer, for 48 healthy endpoints.
	percentile := func(faults map[string]int) (p99 time.Duration) {
		simulate(t, func(b *testBundle) {
			b.answer = func(id string, _ int) int {
				if fault, ok := faults[id]; ok && b.elapsed() < events*time.Second {
					return fault
				}
				return http.StatusOK
			}
			b.start()
			for n := range events {
				b.fire(n, n+1, ids...)
				time.Sleep(time.Second)
			}
			time.Sleep(2 * time.Minute)
			var times []time.Duration
			for i, id := range ids {
				accepted := b.accepted(id)
				if len(accepted) != events {
					b.Errorf("endpoint %s has accepted %d events, want %d", id, len(accepted), events)
				}
				for _, r := range accepted {
					if i >= 2 {
						times = append(times, r.at.Sub(b.began)-time.Duration(r.n)*time.Second+answerTime)
					}
				}
			}
			b.wantDeliveries(waybill.Failed, 0)
			slices.Sort(times)
			p99 = times[len(times)*99/100]
		})
		return p99
	}
	control, beside := percentile(nil), percentile(map[string]int{"0": refuses, "1": hangs})
	t.Logf("99th percentile: %s, and %s in the control", beside, control)
	if beside > 2*control {
		t.Error("it has more than doubled")
	}
}

func TestRetryAfterAppliesToEachStatusThatPostpones(t *testing.T) {
	t.Parallel()
	simulate(t, func(b *testBundle) {
		statuses := map[string]int{"429": 429, "502": 502, "503": 503, "504": 504, "500": 500}
		b.answer = func(id string, _ int) int { return statuses[id] }
		b.retryAfter = "120"
		b.start()
		b.fire(0, 20, "429", "502", "503", "504", "500")
		time.Sleep(100 * time.Second)
		for id, status := range statuses {
			most := defaultConcurrency
			if status == 500 { // it postpones only when the endpoint is down
				most += downAfter
			}
			if n := len(b.requestsTo(id)); n > most {
				b.Errorf("endpoint %s got %d requests, want at most %d", id, n, most)
			}
		}
	})
}
