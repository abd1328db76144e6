//go:build system || soak

package webhooks

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/ops"
)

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

// After each request, the endpoint's key has to wait for its rate for a moment.
func TestATryOfADeadEndpointIsNoBacklogBehindALimit(t *testing.T) {
	t.Parallel()
	simulate(t, func(b *testBundle) {
		var looks atomic.Int64
		b.answer = func(id string, _ int) int {
			if id == "healthy" {
				return http.StatusOK
			}
			if b.elapsed() > 8*time.Minute && looks.Add(1) <= 3 {
				if report, err := ops.Status(b.Context(), b.store, nil); err != nil || len(report.Problems) > 0 {
					b.Errorf("got %+v and the error %v", report.Problems, err)
				}
			}
			return refuses
		}
		b.start()
		for n := range 6 {
			b.fire(n, n+1, "dead1", "dead2", "healthy")
			time.Sleep(2 * time.Minute)
		}
		if looks.Load() < 3 {
			b.Errorf("only %d requests were checked", looks.Load())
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
