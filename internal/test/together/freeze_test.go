package together

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/soak"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// frozen is the store of a process that freezes after some of its steps. It then makes no step until it wakes.
type frozen struct {
	store.Store
	length func(step string) time.Duration

	mu    sync.Mutex
	until time.Time
}

func (f *frozen) after(step string) {
	f.mu.Lock()
	if step != "" && !time.Now().Before(f.until) {
		f.until = time.Now().Add(f.length(step))
	}
	until := f.until
	f.mu.Unlock()
	time.Sleep(time.Until(until))
}

func (f *frozen) awaitWake() { f.after("") }

func (f *frozen) Claim(ctx context.Context, request store.ClaimRequest) ([]store.Claimed, error) {
	f.awaitWake()
	rows, err := f.Store.Claim(ctx, request)
	if len(rows) > 0 {
		f.after("claim")
	}
	return rows, err
}

func (f *frozen) Take(ctx context.Context, request waybill.TakeRequest) ([]*waybill.Delivery, error) {
	f.awaitWake()
	defer f.after("take")
	return f.Store.Take(ctx, request)
}

func (f *frozen) Ack(ctx context.Context, acks []store.Ack) ([]store.AckResult, error) {
	f.after("run")
	return f.Store.Ack(ctx, acks)
}

var inOrder = withFlow(waybill.Flow{Ordered: true})

func withLease(lease time.Duration) option { return func(r *waybill.Receiver) { r.Lease = lease } }

// A delivery can run twice, but never after a later one of its key.
func TestOrderHoldsThroughFreezes(t *testing.T) {
	t.Parallel()
	for seed := range uint64(soak.Size(1, soak.Longer(10))) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			onEachStore(t, func(s *shop) {
				events := soak.Size(15, 60)
				cache := s.receiver("cache", "changed", inOrder, withLease(2*time.Second))
				for process := range uint64(3) {
					random, left := rand.New(rand.NewPCG(seed, process)), events/15
					longer := map[string]time.Duration{"take": 20 * time.Second, "run": 20 * time.Second, "claim": 40 * time.Second}
					s.serve(&frozen{Store: s.open(cache), length: func(step string) time.Duration {
						isChosen := (seed == 0 && step == "take" && process > 0) || (seed > 0 && random.IntN(12) == 0)
						if left == 0 || !isChosen {
							return 0
						}
						left--
						return longer[step] // than the lease of a run or of a message
					}}, bridge.Options{})
				}
				app, want := s.open(cache), map[string][]string{}
				for n := range events {
					j := job{fmt.Sprintf("%c%d", 'a'+n%3, n)}
					s.fire(app, "changed", j.Name)
					want[j.key()] = append(want[j.key()], j.Name)
				}
				for began := time.Now(); len(s.deliveries(waybill.Succeeded)) < events; time.Sleep(time.Second) {
					// Five freezes in one delivery look like a receiver that crashes its worker. The status advises a retry.
					for _, d := range s.deliveries(waybill.Failed) {
						if !strings.Contains(d.LastError, "5 runs ended without an outcome") {
							s.Fatalf("a delivery has failed: %+v", d)
						}
						must(retriedOnly(ops.Retry(s.Context(), s.tool, store.Filter{IDs: []int64{d.ID}}, byAnn)))(s)
					}
					if time.Since(began) > 20*time.Minute {
						s.Fatalf("only these have run: %q\nthe status: %s", s.seen(), s.problems())
					}
				}
				time.Sleep(21 * time.Second) // the last worker wakes
				got := map[string][]string{}
				for _, name := range s.seen() {
					key := job{name}.key()
					got[key] = slices.Compact(append(got[key], name))
				}
				if diff := cmp.Diff(want, got); diff != "" {
					s.Errorf("the runs of each key (-want +got):\n%s", diff)
				}
			})
		})
	}
}

func TestLeaseThatEachTakeUsesUpIsAProblem(t *testing.T) {
	onEachStore(t, func(s *shop) {
		slow := &frozen{Store: s.open(s.receiver("cache", "changed", withLease(time.Second))), length: func(step string) time.Duration {
			return map[string]time.Duration{"take": 950 * time.Millisecond}[step]
		}}
		s.serve(slow, bridge.Options{})
		s.fire(slow, "changed", "a1")
		time.Sleep(3 * time.Second)
		s.advance(11 * time.Minute)
		time.Sleep(3 * time.Second)
		s.wantRuns("")
		s.wantProblem("the lease of 1s ended before the run could start")
		if d := s.deliveries("")[0]; d.Attempts != 0 {
			s.Errorf("the delivery has used %d attempts", d.Attempts)
		}
	})
}
