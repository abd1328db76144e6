package webhooks

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/ops"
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

func TestStatusHasAProblemOnlyIfAllEndpointsFail(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		status int
		to     string
		want   string
	}{
		{refuses, "dead1", ""},
		{refuses, "dead1 dead2 healthy", ""},
		{http.StatusInternalServerError, "dead1 dead2 healthy", ""},
		{refuses, "dead1 dead2", "failing"},
	} {
		simulate(t, func(b *testBundle) {
			b.answer = func(id string, _ int) int {
				if id == "healthy" {
					return http.StatusOK
				}
				return c.status
			}
			b.start()
			var kinds []string
			for n := range 8 {
				b.fire(n, n+1, strings.Fields(c.to)...)
				time.Sleep(2*time.Minute + time.Second/2)
				report, err := ops.Status(b.Context(), b.store, nil)
				if err != nil {
					b.Fatal(err)
				}
				for _, problem := range report.Problems {
					kinds = append(kinds, problem.Kind)
				}
			}
			if got := strings.Join(slices.Compact(kinds), " "); got != c.want {
				b.Errorf("%s with answer %d: got the problems %q, want %q", c.to, c.status, got, c.want)
			}
		})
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

// The endpoint fails for some seconds after a wait that is longer than GiveUpAfter, and in some cases also before it.
func TestOwnWaitDoesNotCountAgainstTheEndpoint(t *testing.T) {
	t.Parallel()
	const wait = 12 * time.Minute
	for _, how := range []string{"pause", "stop", "restart"} {
		for _, failsBefore := range []bool{false, true} {
			t.Run(fmt.Sprint(how, " ", failsBefore), func(t *testing.T) {
				t.Parallel()
				simulate(t, func(b *testBundle) {
					b.options.GiveUpAfter = 10 * time.Minute
					b.answer = func(string, int) int {
						if b.elapsed() < wait+time.Minute {
							return http.StatusServiceUnavailable
						}
						return http.StatusOK
					}
					stop := b.start()
					if failsBefore {
						b.fire(0, 20, "a")
						time.Sleep(10 * time.Second)
					}
					if how != "pause" {
						stop()
					} else if _, err := ops.PauseKey(b.Context(), b.store, "webhooks", "a", wait, operator); err != nil {
						b.Fatal(err)
					}
					if time.Sleep(time.Second); !failsBefore {
						b.fire(0, 20, "a")
					}
					time.Sleep(wait)
					if how == "restart" {
						b.receiver.outages = outages{}
					}
					if how != "pause" {
						b.start()
					}
					time.Sleep(5 * time.Minute)
					b.wantDeliveries(waybill.Succeeded, 20)
				})
			})
		}
	}
}

func TestDeadEndpointIsGivenUpAlthoughWorkersRestart(t *testing.T) {
	t.Parallel()
	for _, status := range []int{refuses, http.StatusInternalServerError} {
		t.Run(fmt.Sprint(status), func(t *testing.T) {
			t.Parallel()
			simulate(t, func(b *testBundle) {
				const giveUpAfter = 5 * time.Minute
				b.options.GiveUpAfter = giveUpAfter
				b.options.Backoff = waybill.Backoff{Base: time.Second, Max: giveUpAfter / 12} // the ratio of the defaults
				b.options.MaxAttempts = 1000
				b.answer = func(string, int) int { return status }
				calls := b.countGiveUps("", nil)
				for n := 0; calls.Load() == 0; n += 50 {
					if b.elapsed() >= 2*giveUpAfter {
						b.Fatalf("nothing is given up after %s", b.elapsed())
					}
					b.fire(n, n+50, "a")
					stop := b.start()
					time.Sleep(giveUpAfter / 3)
					stop()
					b.receiver.outages = outages{}
				}
				if b.elapsed() < giveUpAfter {
					b.Errorf("a delivery is given up after %s", b.elapsed())
				}
			})
		})
	}
}
