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
		b.reports("batch 2: waits for 1 delivery. Delivery 502: Not delivered to a yet", "batches", "2")
		b.reports("there are more: add --after 2", "batches", "--limit", "1")

		b.reports("batch 1 is cancelled with 501 deliveries, and its event will not follow", "batches", "cancel", "1")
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
