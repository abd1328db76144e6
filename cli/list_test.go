package cli

import (
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/loopback"
)

func TestListPrintsPayloadsOnlyIfAsked(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		b.succeeds("fire", "order.placed", "--payload", "{\"card\":\n\"visa\u202e\u009b\"}")
		for _, args := range [][]string{{"list"}, {"list", "--json"}} {
			if got := b.succeeds(args...).out; strings.Contains(got, "visa") {
				t.Errorf("%v prints a payload:\n%s", args, got)
			}
			got := b.succeeds(append(args, "--show-payload")...).out
			if !strings.Contains(got, `visa\u202e\u009b`) {
				t.Errorf("%v --show-payload lacks the escaped payload:\n%s", args, got)
			}
		}
	})
}

func TestCommandsAcceptTheWordsOfTheStatus(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver+"- {key: b, event: '*', delay: 1h, http: 'http://"+loopback.Closed()+"'}\n")
		for range 3 {
			b.succeeds("fire", "order.placed", "--payload", "{}")
		}
		lists := func(word string, want int) {
			t.Helper()
			if got := b.succeeds("list", "--status", word).out; strings.Count(got, "order.placed") != want {
				t.Errorf("--status %s: want %d deliveries:\n%s", word, want, got)
			}
		}
		for word, want := range map[string]int{"waiting": 3, "SCHEDULED": 3, "retrying": 0, "owed": 6, "unplanned": 0} {
			lists(word, want)
		}
		b.succeeds("retry", "--status", "retrying", "--all", "--yes")
		lists("scheduled", 3)
		b.succeeds("retry", "--status", "scheduled", "--all", "--limit", "1", "--yes")
		lists("waiting", 4)
		b.succeeds("cancel", "--all", "--status", "scheduled", "--yes")
		lists("cancelled", 2)
		lists("owed", 4)
		b.fails(2, []string{"use the flag once"}, "list", "--status", "waiting", "--status", "owed")
		b.fails(2, []string{"use the flag once"}, "list", "--status", "pending", "--status", "retrying")
		b.fails(2, []string{"retrying", "scheduled"}, "list", "--status", "late")
	})
}

func TestTheNameOfAQueueIsAcceptedOrGetsItsURL(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		b.succeeds("relay", "--once", "--backend", "local")
		b.backend = ""
		for name, want := range map[string]string{"River": "needs a store in PostgreSQL", "redis": "use redis://", "amqp": ", amqp://"} {
			if got := b.run("run", "--backend", name); got.status == 0 || !strings.Contains(got.err, want) {
				t.Errorf("--backend %s: got %q, want %q", name, got.err, want)
			}
		}
		if got := b.run("status", "--store", "postgres"); !strings.Contains(got.err, "use postgres://") {
			t.Errorf("--store postgres: got %q", got.err)
		}
	})
}
