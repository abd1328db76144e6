package bridge_test

import (
	"context"
	"log/slog"
	"slices"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/worker"
)

// startRival runs the receiver with which the program shares its rate. It has its own lane and worker, so the trouble
// doesn't affect it, and it takes whatever the program leaves.
func (s *site) startRival() {
	const backlog = 600 // more than the rate allows in the longest case
	_, err := s.open(true).FireAll(s.ctx, slices.Repeat([]any{waybill.Event{Name: "rival", Payload: []byte("{}")}}, backlog)...)
	s.check(err)
	s.running.Go(func() { s.runRelay("rival") })
	s.running.Go(func() {
		p := s.newProcess(s.open(true))
		w, err := worker.New(worker.Config{Store: p, Backend: s.queue, Lanes: []string{"rival"}, Logger: slog.New(slog.DiscardHandler)})
		if err == nil {
			err = w.Run(p.alive)
		}
		s.check(err)
	})
}

func (s *site) receiveAsRival(context.Context, *waybill.Delivery) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.log.ofRival = append(s.log.ofRival, s.now())
	return nil
}

// checkSharedBound counts the calls that both receivers saw. The manual exempts the repeats after a kill.
func checkSharedBound(t *testing.T, c pairCase, log siteLog) {
	t.Helper()
	starts := slices.Clone(log.ofRival)
	for _, call := range log.calls {
		if !call.wasKilled {
			starts = append(starts, call.from)
		}
	}
	slices.Sort(starts)
	const bursts = 3 // of one run each
	rate := c.options().Flow.Limit.Rate
	for i, first := range starts {
		for n, last := range starts[i:] {
			if bound := rate*(last-first).Seconds() + bursts; float64(n+1) > bound+1e-6 {
				t.Fatalf("%d calls started from %s to %s, want at most %.1f", n+1, first, last, bound)
			}
		}
	}
	if least := rate / 2 * c.afterwards().to.Seconds() * 0.9; float64(len(log.ofRival)) < least {
		t.Errorf("the rival had %d runs, want at least %.0f", len(log.ofRival), least)
	}
}
