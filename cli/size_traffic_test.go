package cli

import (
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/test/bubble"
)

func TestSizeForAWait(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, "receivers:\n- {key: a, event: '*', exec: ['true']}\n")
		b.backend = "local:"
		b.fails(6, []string{"30 finished runs"}, "size", "--live", "--wait", "5s", "--check")
		b.fire(35)
		b.succeeds("relay", "--once")
		file := " --arrivals-from " + b.file("jobs.csv", "enqueued_at,duration_seconds\n"+strings.Repeat("2026-03-02 09:00:00,2\n", 100))
		for _, c := range []struct {
			args   string
			status int
			want   string
		}{
			// A slot starts three of these runs within 5 s.
			{"size --wait 5s --json" + file, 0, `"slots_needed": 33`},
			{"size --wait 5s --slots 33 --check" + file, 0, "Monday, Mar 2 at 09:00 UTC"},
			{"size --wait 5s --slots 32 --check" + file, 5, "the goal is 5s"},
			{"size --growth 2" + file, 0, "with 66 slots"},
			{"size --run 4s --cv 0" + file, 0, "With 50 slots"},
			{"size --rate-limit 1/s" + file, 0, "the rate limit of 1/s alone"},
			{"size --within 1h" + file, 2, "can't be combined"},
			{"simulate --slots 1" + file, 0, "3m2"},
			{"size --live --since 1h --slots 10 --wait 1m --check", 0, "This replays 35 deliveries"},
			{"size --live --wait 1m --check", 5, "because no worker is running"},
			{"size --live --since 2200-01-01", 1, "30 finished runs"},
			// By Erlang's formula, the p99 wait is 66 s with 3 slots and 14 s with 4.
			{"size --arrivals 1/min --run 1m --wait 70s", 0, "Use 3 slots to start 99% of deliveries within 1m10s."},
			{"size --arrivals 1/min --run 1m --wait 60s --slots 3 --check", 5, "the goal is 1m"},
			{"size --arrivals 1/min --run 1m --wait 60s --slots 4 --check", 0, "assumes evenly random arrivals"},
			{"size --backlog 1000 --run 1s --wait 10s", 0, "Use 99 slots"},
			{"size --backlog 1000 --run 1s --wait 10s --rate-limit 5", 0, "5/s is too slow to start"},
		} {
			if got := b.run(strings.Fields(c.args)...); got.status != c.status || !strings.Contains(got.out+got.err, c.want) {
				t.Errorf("%s: want status %d and %q, got %+v", c.args, c.status, c.want, got)
			}
		}
		// Scripts that don't ask for a replay get the values of the current load, which is none.
		for flags, want := range map[string]bool{"": false, "--wait 5s": true, "--since 1h": true, "--growth 2": true} {
			out := b.succeeds(strings.Fields("size --live --slots 10 --json " + flags)...).out
			if strings.Contains(out, "\n  \"slots_needed\"") != want || !strings.Contains(out, `"replay"`) {
				t.Errorf("with %q: %s", flags, out)
			}
		}
	})
}
