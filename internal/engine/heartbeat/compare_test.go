package heartbeat

import (
	"context"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/store"
)

// subscribed counts the reads of its subscriptions.
type subscribed struct {
	port.Driver
	list  []port.Subscription
	reads int
}

func (s *subscribed) Subscriptions(context.Context) ([]port.Subscription, error) {
	s.reads++
	return s.list, nil
}

func TestProgramsMayDifferInSubscribers(t *testing.T) {
	log, kept := logtest.New()
	from := &subscribed{list: []port.Subscription{{Receiver: "a"}, {Receiver: "x"}}}
	c := comparison{logged: map[string]time.Time{}}
	for range 3 {
		c.check(t.Context(), from, log, "me", []store.Process{
			{ID: "me", Receivers: []string{"a"}}, {ID: "other", Receivers: []string{"x"}},
		})
	}
	kept.Want(t, 0, "level=ERROR")
	if from.reads != 1 {
		t.Errorf("%d reads of the subscriptions, want 1", from.reads)
	}
	c.check(t.Context(), from, log, "me", []store.Process{
		{ID: "me", Receivers: []string{"a", "b"}}, {ID: "other", Receivers: []string{"x", "y"}},
	})
	kept.Want(t, 1, "level=ERROR", "only_here=[b]", "only_there=[y]")
}
