package together

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/sqlite"
	"github.com/waybill-go/waybill/worker"
)

// useRedis gives all services one queue, and returns a lane that no other test has.
func (s *shop) useRedis() (lane string) {
	client := services.NewRedisClient(s.T, services.Redis(s.T))
	s.queue = must(asynq.New(client, asynq.Options{Logger: s.logger}))(s)
	return services.Unique(s.T)
}

func TestStoresThatShareAQueueAreNamed(t *testing.T) {
	onEachStore(t, func(s *shop) {
		mail := s.receiver("mail", "placed", inLane(s.useRedis()))
		production := s.open(mail)
		s.serve(production, bridge.Options{})
		// The second namespace is the control, and follows the advice.
		for _, namespace := range []string{"shop", "staging"} {
			reg := waybill.NewRegistry("shop")
			mail(reg)
			staging := sqlitetest.Memory(s.T, reg, sqlite.Options{Namespace: namespace})
			ctx, stop := context.WithCancel(s.Context())
			var running sync.WaitGroup
			config := relay.Config{Store: staging, Backend: s.queue, Lane: reg.Receiver("mail").Lane, Logger: s.logger}
			other := must(relay.New(config))(s)
			running.Go(func() { _ = other.Run(ctx) })
			s.fire(production, "placed", "a", "b") // with the same ids
			time.Sleep(time.Second)
			s.fire(staging, "placed", "c", "d")
			time.Sleep(time.Second)
			stop()
			running.Wait()
			if namespace == "shop" {
				s.wantProblem("foreign_messages: another Waybill database", other.ID(), "--namespace")
				time.Sleep(90 * time.Second)
			}
			s.wantHealthy()
			s.log.Want(s.T, 1, "level=WARN", "another store uses the same queue")
		}
	})
}

// No other store has sent these messages, although no running relay has, and their rows do not show their claims.
func TestOwnStaleMessagesAreNoOtherStore(t *testing.T) {
	onEachStore(t, func(s *shop) {
		lane := s.useRedis()
		st := s.open(s.receiver("mail", "placed", inLane(lane)))
		s.fire(st, "placed", "a")
		request := store.ClaimRequest{Relay: "stopped", Receivers: []string{"mail"}, Limit: 1, Lease: time.Hour}
		copied := must(st.Claim(s.Context(), request))(s)[0].Message
		pruned := waybill.Message{DeliveryID: 99, ClaimedBy: "stopped", ClaimedAt: time.Now().Add(-time.Hour)}
		justPruned := waybill.Message{DeliveryID: 97, ClaimedBy: "once", ClaimedAt: time.Now()}
		time.Sleep(time.Second)
		s.serve(st, bridge.Options{})
		afterFailover := waybill.Message{DeliveryID: 98, ClaimedBy: must(st.Processes(s.Context()))(s)[0].ID, ClaimedAt: time.Now()}
		for _, message := range []waybill.Message{copied, copied, pruned, justPruned, afterFailover} {
			must(0, s.queue.Enqueue(s.Context(), "shop-"+lane, []waybill.Message{message}))(s)
			time.Sleep(time.Second)
		}
		s.wantRuns("a")
		s.log.Want(s.T, 4, "message refused")
		s.wantHealthy()
	})
}

// unluckyQueue sends the first n messages of delivery n to the three old workers, and only then one to the canary.
// A broker chooses at random, but then no time limit would hold for certain.
type unluckyQueue struct {
	backend.TaskBackend
	workers []*worker.Worker // the first one is the canary
	running sync.WaitGroup

	mu   sync.Mutex
	sent map[int64][]time.Time // by delivery
}

func (q *unluckyQueue) Enqueue(_ context.Context, _ string, messages []waybill.Message) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, message := range messages {
		id, w := message.DeliveryID, q.workers[0]
		if misses := int64(len(q.sent[id])); misses < id {
			w = q.workers[1+(id+misses)%3]
		}
		q.sent[id] = append(q.sent[id], time.Now())
		q.running.Go(func() { _ = w.Deliver(context.Background(), message) })
	}
	return nil
}

// totals returns the number of messages, and the longest time between two messages of a delivery.
func (q *unluckyQueue) totals() (sent int, longestGap time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, times := range q.sent {
		sent += len(times)
		for i := 1; i < len(times); i++ {
			longestGap = max(longestGap, times[i].Sub(times[i-1]))
		}
	}
	return sent, longestGap
}

// slowProcesses makes sure that a worker's other slots need the list of processes while the first is still reading it.
type slowProcesses struct{ store.Store }

func (s slowProcesses) Processes(ctx context.Context) ([]store.Process, error) {
	time.Sleep(20 * time.Millisecond)
	return s.Store.Processes(ctx)
}

func TestCanaryGetsItsDeliveriesSoon(t *testing.T) {
	t.Parallel()
	for _, canaries := range []int{1, 0} {
		bubble.Run(t, fmt.Sprint(canaries, " canaries"), func(t *testing.T) {
			const events = 20
			s := newShop(t, stores.SQLite(t, testDatabase))
			old, added := s.receiver("mail", "placed"), s.receiver("crm", "changed", inLane("mail"))
			queue := &unluckyQueue{sent: map[int64][]time.Time{}}
			t.Cleanup(queue.running.Wait)
			for i := range 4 {
				declared := []declaration{old}
				if i < canaries {
					declared = append(declared, added)
				}
				w := must(worker.New(worker.Config{Store: slowProcesses{s.open(declared...)}, Logger: s.logger}))(s)
				queue.workers = append(queue.workers, w)
				queue.running.Go(func() { _ = w.Run(t.Context()) })
			}
			st := s.open(old, added)
			r := must(relay.New(relay.Config{Store: st, Backend: queue, Lane: "mail", NoWindow: true, Logger: s.logger}))(s)
			time.Sleep(time.Second)
			queue.running.Go(func() { _ = r.Run(t.Context()) })
			s.fire(st, "changed", strings.Fields(strings.Repeat("a ", events))...)
			time.Sleep(30 * time.Second)
			if canaries == 1 && len(s.seen()) != events {
				t.Errorf("%d of %d deliveries have run after 30 s", len(s.seen()), events)
			}
			sent, longestGap := queue.totals()
			if canaries == 1 && longestGap > 2*time.Second {
				t.Errorf("a delivery waited %s for its next message, although a canary runs", longestGap)
			}
			if canaries == 0 && sent > 7*events {
				t.Errorf("%d messages in 30 s for %d deliveries that no worker can run", sent, events)
			}
		})
	}
}
