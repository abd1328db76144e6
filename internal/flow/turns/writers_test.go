package turns_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/soak"
	"github.com/waybill-go/waybill/store"
)

// The rows of a key run in the order of their ids, whichever call has written them, and whenever they are due.
func TestOrderHoldsForEachWriter(t *testing.T) {
	onEachStore(t, ordered(), func(b *testBundle) {
		ctx := b.Context()
		undeclared := waybill.NewRegistry("shop")
		waybill.Declare[job](undeclared, "job")
		outside := b.process(undeclared) // like a command without a receivers file
		b.claims("")
		for seed := range soak.Size[uint64](24, 200) {
			random := rand.New(rand.NewPCG(seed, 0))
			var want, writers []string
			var cancelled []func()
			for n := range 4 {
				name := fmt.Sprint([]string{"a", "b"}[seed%2], seed*10+uint64(n))
				event := waybill.Envelope{Event: job{name}}
				if wait := random.IntN(3); wait > 0 {
					event.DueAt = time.Now().Add(time.Duration(wait) * 8 * time.Second)
				}
				writer := []string{"fire", "replay", "retry", "retry without a declaration", "reopen"}[random.IntN(5)]
				want, writers = append(want, name), append(writers, writer)
				if writer == "replay" {
					ids := must(outside.store.FireAll(ctx, event))(b.T)
					must(b.store.Replay(ctx, receiver, store.EventFilter{IDs: ids}))(b.T)
					continue
				}
				ids := must(b.store.FireAll(ctx, event))(b.T)
				if writer == "fire" {
					continue
				}
				_, _, err := b.store.Cancel(ctx, store.Filter{Events: ids})
				must(0, err)(b.T)
				cancelled = append(cancelled, func() {
					switch filter := (store.Filter{Events: ids, Status: waybill.Cancelled}); writer {
					case "retry":
						b.retry(filter, 1)
					case "reopen":
						must(b.store.Replay(ctx, receiver, store.EventFilter{IDs: ids, Replay: store.ReplayOptions{Reopen: true}}))(b.T)
					default:
						outside.retry(filter, 1)
					}
				})
			}
			for _, i := range random.Perm(len(cancelled)) {
				bubble.Tick()
				cancelled[i]()
			}
			var got []string
			for range 3 {
				for bubble.Tick(); ; bubble.Tick() {
					claimed := b.claim(1)
					if len(claimed) == 0 {
						break
					}
					got = append(got, claimed...)
					b.succeed(claimed[0])
				}
				time.Sleep(8 * time.Second)
			}
			if !slices.Equal(got, want) {
				b.Fatalf("seed %d: after %q, the order is %q", seed, writers, got)
			}
		}
	})
}

// A rollout begins with the relays, so a command can still have the declaration without Latest.
func TestRetryWithAnOlderDeclarationRunsNoOutdatedEvent(t *testing.T) {
	onEachStore(t, with(waybill.Flow{Key: byLetters, Ordered: true, Latest: true}), func(b *testBundle) {
		b.claims("")
		ids := must(b.store.FireAll(b.Context(), waybill.Envelope{Event: job{"a1"}, DueAt: time.Now().Add(time.Minute)}))(b.T)
		_, _, err := b.store.Cancel(b.Context(), store.Filter{Events: ids})
		must(0, err)(b.T)
		b.fire("a2")
		b.claims("a2")
		b.succeed("a2")
		b.process(ordered()).retry(store.Filter{Events: ids, Status: waybill.Cancelled}, 1)
		for range 4 {
			b.db.Advance(20 * time.Second)
			b.claims("")
		}
	})
}
