//go:build system || soak

package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
)

func withChangingReceiver(t *testing.T, test func(b *changing)) {
	onEachStore(t, oneReceiver, func(t *testing.T, base *testBundle, _ *stores.Database) {
		b := &changing{testBundle: base}
		destination := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			b.mu.Lock()
			defer b.mu.Unlock()
			b.keys = append(b.keys, r.Header.Get("Idempotency-Key"))
		}))
		t.Cleanup(destination.Close)
		b.url, b.backend = destination.URL, "local:"
		b.release("key: crm", "")
		test(b)
	})
}

func (b *changing) release(fields, rest string) {
	b.receivers = b.file("receivers.yaml", fmt.Sprintf("receivers:\n- {%s, event: order.placed, http: '%s'}\n%s", fields, b.url, rest))
}

// deliver checks how many requests are sent, and returns their keys.
func (b *changing) deliver(want int) (keys []string) {
	b.t.Helper()
	b.succeeds("relay", "--once", "--all-lanes", "--keep", "forever")
	b.mu.Lock()
	defer b.mu.Unlock()
	if keys, b.keys = b.keys, nil; len(keys) != want {
		b.t.Fatalf("%d requests were sent, want %d", len(keys), want)
	}
	return keys
}

func TestPauseFollowsItsReceiver(t *testing.T) {
	withChangingReceiver(t, func(b *changing) {
		b.fire()
		b.succeeds("pause", "--receiver", "crm", "--reason", "x")
		b.release("key: crm, lane: slow", "")
		b.deliver(0)
		b.release("key: crm.sync, renamed_from: crm, lane: fast", "")
		b.fire()
		b.deliver(0)
		b.prints("receiver crm.sync is paused", "lanes")
		b.prints("is resumed", "resume", "--receiver", "crm.sync")
		b.deliver(2)
	})
}

func TestPauseHoldsForTheReleaseBefore(t *testing.T) {
	withChangingReceiver(t, func(b *changing) {
		b.fire()
		b.release("key: crm.sync, renamed_from: crm", "")
		b.succeeds("pause", "--receiver", "crm.sync", "--reason", "x")
		b.release("key: crm", "")
		b.deliver(0)
	})
}

func TestRenamedReceiverSendsOnlyWhatIsOwed(t *testing.T) {
	withChangingReceiver(t, func(b *changing) {
		b.fire()
		first := b.deliver(1)
		b.fire()
		b.release("key: crm.sync, renamed_from: crm", "")
		b.succeeds("replay", "--receiver", "crm.sync", "--since", "1h")
		b.deliver(1)
		b.succeeds("replay", "1", "--receiver", "crm.sync", "--reopen")
		if again := b.deliver(1); again[0] != first[0] {
			b.t.Errorf("the idempotency key has changed from %s to %s", first, again)
		}
	})
}

func TestQuietReceivers(t *testing.T) {
	withChangingReceiver(t, func(b *changing) {
		b.prints("never", "receivers", "--quiet-for", "1d")
		b.fire()
		b.deliver(1)
		b.prints("pruned: 1", "prune", "--older-than", "1us", "--limit", "1")
		b.release("key: crm.sync, renamed_from: [crm, older]", "")
		b.prints("no receiver", "receivers", "--quiet-for", "1d")
		var all []ops.Success
		err := json.Unmarshal([]byte(b.succeeds("receivers", "--last-success", "--json").out), &all)
		if err != nil || len(all) != 1 || all[0].Receiver != "crm.sync" || all[0].Last == nil {
			b.t.Errorf("got %+v (%v), want the success under the new key", all, err)
		}
		b.fails(2, []string{"--quiet-for"}, "receivers", "--quiet-for", "0s")
	})
}

func TestEventsOfAFileAreDeletedWhole(t *testing.T) {
	withChangingReceiver(t, func(b *changing) {
		b.release("key: crm", "events:\n  order.placed: {delete: succeeded}\n")
		for range 3 {
			b.fire()
		}
		b.prints("pruned: 0", "prune")
		b.deliver(3)
		b.receivers = "" // the rows are enough
		b.prints("would be pruned: 3", "prune", "--older-than", "30d", "--batch-size", "1", "--dry-run")
		b.prints("pruned: 2", "prune", "--older-than", "30d", "--batch-size", "1", "--limit", "2")
		b.prints("pruned: 1", "prune", "--older-than", "30d")
		b.fails(2, []string{"--batch-size"}, "prune", "--batch-size", "0")
	})
}

func TestDeletedPayloadIsNamedAsTheReason(t *testing.T) {
	withChangingReceiver(t, func(b *changing) {
		b.release("key: crm", "events:\n  order.placed: {keep: 1s}\n")
		b.fire()
		b.deliver(1)
		poll.Until(b.t, "the payload is deleted", func() bool {
			return strings.Contains(b.succeeds("prune", "--older-than", "30d").out, "payloads")
		})
		b.prints("its payload is deleted", "retry", "1", "--status", "succeeded")
		for _, args := range []string{"replay 1 --reopen", "replay 1 --reopen --receiver crm"} {
			if got := b.succeeds(strings.Fields(args)...).err; !strings.Contains(got, "its payload is deleted") {
				b.t.Errorf("%s doesn't name the deleted payload: %q", args, got)
			}
		}
	})
}
