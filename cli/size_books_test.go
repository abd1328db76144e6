package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/bubble"
)

func TestSizeSaysThatTheHistoryWasDeleted(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, "receivers:\n- {key: a, event: order.placed, exec: ['true']}\nevents:\n  order.placed: {delete: succeeded}\n")
		b.backend = "local:"
		b.fire(35)
		b.succeeds("relay", "--once")
		time.Sleep(2 * time.Second)
		b.succeeds("prune", "--yes")
		want := []string{"The history lacks all 35 deliveries that a finished"}
		b.fails(1, want, "size", "--live")
		b.fails(6, want, "size", "--live", "--slots", "10", "--check")
		b.fails(6, want, "size", "--live", "--wait", "5s", "--check")
		if out := b.succeeds("size", "--live", "--slots", "2", "--run", "1s").out; !strings.HasPrefix(out, want[0]) {
			t.Errorf("with a run time, the answer is:\n%s", out)
		}
		averages := []string{"size", "--live", "--slots", "20", "--within", "1h", "--run", "1s"}
		if out := b.succeeds(averages...).out; strings.Count(out, want[0]) != 1 || strings.Contains(out, "enough slots") {
			t.Errorf("with a deadline, the answer is:\n%s", out)
		}
		if out := b.succeeds(append(averages, "--json")...).out; !strings.Contains(out, `"doubt": "`+want[0]) {
			t.Errorf("with a deadline, the JSON is:\n%s", out)
		}
		if got := b.run(append(averages, "--check")...); got.status != 6 {
			t.Errorf("with a deadline, the check gives %+v", got)
		}
		b.succeeds(append(averages, "--check", "--arrivals", "1/s")...)
	})
}

func TestSizeNamesTheLanesThatHaveReceivers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, "lanes:\n  mail: {}\nreceivers:\n- {key: a, event: '*', exec: ['true'], lane: mail}\n")
		b.backend = "local:"
		b.fails(1, []string{"pass --lane with one of mail"}, "size", "--live")
		b.fails(6, []string{"pass --lane with one of mail"}, "size", "--live", "--wait", "5s", "--check")
	})
}

func TestSizeChecksTheCurrentLoadOfAShortRetention(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, "receivers:\n- {key: a, event: order.placed, exec: ['true']}\nevents:\n  order.placed: {delete: succeeded, keep: 6h}\n")
		b.backend = "local:"
		for range 2 {
			b.fire(35)
			b.succeeds("relay", "--once")
			time.Sleep(4 * time.Hour)
		}
		b.succeeds("prune", "--yes")
		b.succeeds("size", "--live", "--slots", "10", "--check")
		if got := b.run("size", "--live", "--slots", "10", "--wait", "5s", "--check"); got.status != 6 {
			t.Errorf("with a goal for the week: %+v", got)
		}
	})
}
