//go:build soak

package webhooks

import (
	"net/http"
	"testing"
	"time"
)

func TestEndpointIsDeadForADay(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		status      int
		maxRequests int
		doneWithin  time.Duration
	}{
		"no connection": {refuses, 400, 20 * time.Minute},
		"500":           {http.StatusInternalServerError, 800, 8 * time.Hour}, // a few wait for their backoff
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(b *testBundle) {
				b.answer = func(string, int) int {
					if b.elapsed() < day {
						return c.status
					}
					return http.StatusOK
				}
				const perHour, all = 10, 24 * 10
				for hour := range 24 {
					b.fire(hour*perHour, (hour+1)*perHour, "dead")
					b.pass(time.Hour)
				}
				requests := len(b.requestsTo("dead"))
				if requests > c.maxRequests {
					b.Errorf("the endpoint got %d requests, want at most %d", requests, c.maxRequests)
				}
				stop := b.start()
				time.Sleep(20 * time.Minute)
				stop()
				soon := len(b.accepted("dead"))
				if soon < all*7/10 {
					b.Errorf("%d of %d have arrived after 20 minutes, want 70 %%", soon, all)
				}
				b.Logf("%d requests in the day; %d of %d have arrived 20 minutes later", requests, soon, all)
				b.pass(c.doneWithin - 20*time.Minute)
				accepted := b.accepted("dead")
				if len(accepted) != all {
					b.Fatalf("%d have arrived, want %d", len(accepted), all)
				}
				const inFiveSeconds = 5*defaultRate + 2*defaultRate // with two bursts
				for i, r := range accepted[inFiveSeconds:] {
					if took := r.at.Sub(accepted[i].at); took < 5*time.Second {
						b.Fatalf("more than %d requests came within %s", inFiveSeconds, took)
					}
				}
			})
		})
	}
}
