package web

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// failsOnce is a store that answers, except that one of its queries fails.
type failsOnce struct {
	store.Store
	left int // until the query that fails
}

func unlessDue[T any](s *failsOnce, value T, err error) (T, error) {
	if s.left--; s.left == 0 {
		var none T
		return none, errors.New("permission denied for table history")
	}
	return value, err
}

func (s *failsOnce) Deliveries(ctx context.Context, filter store.Filter) ([]store.Delivery, error) {
	found, err := s.Store.Deliveries(ctx, filter)
	return unlessDue(s, found, err)
}

func (s *failsOnce) Events(ctx context.Context, filter store.EventFilter) ([]*waybill.Event, error) {
	found, err := s.Store.Events(ctx, filter)
	return unlessDue(s, found, err)
}

func (s *failsOnce) FindEvents(ctx context.Context, search store.Search) ([]*waybill.Event, error) {
	found, err := s.Store.FindEvents(ctx, search)
	return unlessDue(s, found, err)
}

func (s *failsOnce) History(ctx context.Context, filter store.HistoryFilter) ([]store.Attempt, error) {
	found, err := s.Store.History(ctx, filter)
	return unlessDue(s, found, err)
}

func TestAFailedQueryIsLoggedAndNotTheFaultOfTheClient(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.fire(1, order)
		for _, path := range []string{
			"deliveries", "deliveries?q=2", "deliveries?q=77", "deliveries?q=acme", "deliveries?q=customer.id=7",
			"delivery/1", "event/1", "sizing/crm", "retry?id=1", "cancel?receiver=crm.notify",
		} {
			for n := 1; ; n++ {
				st := &failsOnce{b.store, n}
				b.serve(st)
				logged := len(b.log.Lines("permission denied"))
				got := b.get("ada", "api/"+path)
				if st.left > 0 { // the request has fewer queries
					break
				}
				// An action that stops has the status 200 if it has counted something.
				stopped := got.status == 200 && strings.Contains(got.body, "then it stopped")
				if logged = len(b.log.Lines("permission denied")) - logged; (got.status < 500 && !stopped) || logged != 1 {
					b.t.Errorf("%s, query %d: status %d and %d log lines: %.200s", path, n, got.status, logged, got.body)
				}
			}
		}
	})
}

func TestWrongInputIsNotLogged(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.fire(1, order)
		for _, path := range []string{
			"deliveries?q=receiver:cmr", "deliveries?q=event:order.palced", "deliveries?q=target:a%00", "deliveries?q=a%ff=1",
			"errors?receiver=cmr", "limits?receiver=cmr", "pause?receiver=cmr", "pause?lane=default&receiver=crm.notify",
			"limit?receiver=crm.notify&burst=3", "limit?receiver=crm.notify&concurrency=99999999999",
			"prune?batch_size=99999999999", "replay?receiver=cmr", "dismiss?kind=late", "retry", "delete_incoming",
			"sizing/crm?backlog=1000000&workers=1&run=1h",
		} {
			if got := b.get("ada", "api/"+path); got.status != 400 {
				b.t.Errorf("%s: status %d: %.200s", path, got.status, got.body)
			}
		}
		b.lacks(b.get("ada", "api/pause?receiver=cmr"), "resume")
		for _, backlog := range []int{1, 1000, 1e6} {
			for _, rest := range []string{"workers=1&run=0.001", "workers=1&run=3600", "workers=10000&run=3600"} {
				b.get("ada", fmt.Sprintf("api/sizing/crm?backlog=%d&%s", backlog, rest))
			}
		}
		b.log.Want(b.t, 0, "failed")
	})
}

// No worker runs, which is not the fault of the client.
func TestAnAttemptThatDoesNotEndIsNoWrongInput(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.fire(1, order)
		time.Sleep(time.Second)
		b.shows(b.post("oscar", "api/delivery/1/attempt", ""), 503, "no attempt of delivery 1 has ended")
	})
}
