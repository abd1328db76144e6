package cli

import (
	"strings"
	"testing"

	"github.com/waybill-go/waybill/cli/internal/fire"
	"github.com/waybill-go/waybill/internal/test/bubble"
)

func (b *testBundle) reports(want string, args ...string) {
	b.t.Helper()
	got := b.succeeds(args...)
	if text := strings.Join(strings.Fields(got.out+got.err), " "); !strings.Contains(text, want) {
		b.t.Errorf("%v lacks %q:\n%s", args, want, got.out+got.err)
	}
}

func TestFileAsABatch(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		b.reports("there are no batches", "batches")
		large := b.file("large.jsonl", strings.Repeat(placedLine, fire.ChunkEvents+1))
		b.reports("fired 501 events, 501 deliveries, as batch 1", "fire", "--file", large, "--then", "import.done", "--batch-name", "march")
		b.reports("as batch 2", "fire", "order.placed", "--payload", "{}", "--then", "order.done")
		b.reports("1 march open import.done 00:00:00 501 501 0 0 0", "batches")
		b.reports("batch 2: waiting for 1 delivery. Delivery 502: Not delivered to a yet", "batches", "2")
		b.reports("there are more: add --after 2", "batches", "--limit", "1")

		b.reports("batch 1 is cancelled with 501 deliveries, and its completion event will not fire", "batches", "cancel", "1")
		b.succeeds("cancel", "502")
		b.succeeds("relay", "--all-lanes", "--once")
		b.reports("no batch is open", "batches", "--open")
		b.reports(`"state": "cancelled"`, "batches", "1", "--json")
		var following []string
		for _, event := range b.events() {
			if strings.HasSuffix(event.Name, ".done") {
				following = append(following, event.Name+" "+string(event.Payload))
			}
		}
		if want := `order.done {"id":2,"name":"","succeeded":0,"failed":0,"cancelled":1}`; strings.Join(following, "") != want {
			t.Errorf("the events %q have followed, want %s", following, want)
		}
	})
}

func TestWrongInputForBatches(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, twoReceivers)
		one := []string{"fire", "order.placed", "--payload", "{}"}
		b.fails(2, []string{"add --then"}, append(one, "--wait-for-failed")...)
		b.fails(2, []string{"empty"}, append(one, "--then", "")...)
		b.fails(1, []string{"cannot be the name"}, append(one, "--then", "*")...)
		if n := len(b.events()); n != 0 {
			t.Errorf("%d events were written", n)
		}
		b.reports("no receiver is declared for order.dnoe", append(one, "--then", "order.dnoe")...)
		b.fails(1, []string{"there is no batch 9"}, "batches", "9")
		b.fails(1, []string{"there is no batch 9"}, "batches", "cancel", "9")
		b.fails(2, []string{"name one batch"}, "batches", "cancel")
	})
}

func TestRepairTheFailuresOfOneBatch(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, `receivers:
- {key: import, event: row, lane: rows, max_attempts: 1, on_failure: row.rejected, exec: ['false']}
- {key: audit, event: row, delay: 1h, exec: ['true']}
- {key: mail, event: done, exec: ['true']}
- {key: refund, event: row.rejected, delay: 1h, exec: ['true']}
`)
		b.backend = "local:"
		row := []string{"fire", "row", "--payload", "{}", "--then", "done", "--batch-receiver", "import"}
		b.succeeds(row...)
		b.succeeds(append(row, "--wait-for-failed")...)
		b.reports("failed: 2 succeeded: 1", "relay", "--all-lanes", "--once") // the completion event is in an earlier lane

		const fired = "the failure event row.rejected has already fired for failed deliveries in batch "
		if status := b.run("status").out; !strings.Contains(status, fired+"2") || strings.Contains(status, "batch 1") {
			t.Errorf("only batch 2 is blocked, but the status is:\n%s", status)
		}
		b.reports("receivers that count: import", "batches", "1")
		b.reports("1 delivery is still failed "+fired+"1", "batches", "1")
		b.reports("import 1 1", "errors", "--batch", "1")
		b.reports(`"batch": 2`, "list", "--batch", "2", "--json")
		b.reports("part of batch 1", "show", strings.Fields(strings.Split(b.succeeds("list", "--batch", "1").out, "\n")[1])[0])
		b.reports("retried: 1", "retry", "--batch", "1", "--handled")
		b.reports("its deliveries have changed since the batch ended. It now has 1 unfinished, 0 succeeded, 0 failed", "batches", "1")
		b.reports("cancelled: 1", "cancel", "--batch", "1")
		b.reports("cancelled: 1", "cancel", "--batch", "2", "--status", "failed")
		for _, name := range []string{"list", "retry", "cancel", "errors"} {
			b.fails(1, []string{"there is no batch 9"}, name, "--batch", "9")
			b.fails(2, []string{"the id of a batch"}, name, "--batch", "0")
		}
	})
}
