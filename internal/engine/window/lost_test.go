package window

import (
	"slices"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/store"
)

func holding(ready int, oldest time.Duration) func() backend.Depth {
	return func() backend.Depth { return backend.Depth{Ready: &ready, Oldest: &oldest} }
}

var (
	empty = holding(0, 0)
	busy  = holding(5, time.Hour)
)

// overtakeFirst sends two messages a minute apart, and lets a worker take only the second.
func (b *testBundle) overtakeFirst() (second time.Time) {
	b.send(1)
	b.sleep(time.Minute)
	b.send(1)
	b.take(2, 2)
	b.look()
	b.Lane(b.now, store.Lane{Queued: 1, FirstQueued: b.rows[0].EnqueuedAt})
	return b.now
}

// lostAfter returns the time before which messages count as lost, or zero.
func (b *testBundle) lostAfter(wait time.Duration, depth func() backend.Depth) time.Time {
	b.sleep(wait)
	request, _ := b.Lost(b.now, 2, depth)
	return request.Passed
}

func (b *testBundle) resend(request store.ClaimRequest, ids ...int) {
	var rows []store.Claimed
	for _, id := range ids {
		rows = append(rows, store.Claimed{Message: b.rows[id-1].Message, ResentAt: b.now})
	}
	b.Resent(b.now, request, rows)
}

func TestOvertakenMessageIsLostAfterOnePatience(t *testing.T) {
	t.Parallel()
	b := setup(Rules{})
	second := b.overtakeFirst()
	for _, wait := range []time.Duration{0, Patience - 1} {
		if lost := b.lostAfter(wait, busy); !lost.IsZero() {
			t.Errorf("the message is lost after %s, although its worker may still take the row", wait)
		}
	}
	if lost, want := b.lostAfter(1, busy), second.Add(-5*time.Second); !lost.Equal(want) {
		t.Fatalf("messages before %s are lost, want %s", lost, want)
	}
	if b.resend(store.ClaimRequest{Limit: 1}, 1); b.lostAfter(0, busy).IsZero() {
		t.Error("the search has ended after a full batch")
	}
	if b.resend(store.ClaimRequest{Limit: 1}); !b.lostAfter(0, busy).IsZero() {
		t.Error("the search continues after an empty batch")
	}
	b.Lane(b.now, store.Lane{Queued: 1, FirstQueued: b.now})
	if !b.lostAfter(Patience, busy).IsZero() {
		t.Error("messages are lost, although only newer ones are queued")
	}
}

func TestOvertakenMessageMayWaitInAnUnorderedQueue(t *testing.T) {
	t.Parallel()
	unknown := func() backend.Depth { return backend.Depth{} }
	for mayWait, depth := range map[time.Duration]func() backend.Depth{0: empty, time.Hour: busy, 5 * time.Minute: unknown} {
		b := setup(Rules{Unordered: true})
		second := b.overtakeFirst()
		b.lostAfter(0, depth)
		if lost, want := b.lostAfter(Patience, depth), second.Add(-margin-mayWait); !lost.Equal(want) {
			t.Errorf("messages before %s are lost, want %s", lost, want)
		}
	}
}

func TestTakeOfAnotherRelaysMessageOvertakes(t *testing.T) {
	t.Parallel()
	b := setup(Rules{Lease: 8 * time.Second})
	b.Lane(b.now, store.Lane{Queued: 1, FirstQueued: b.now.Add(-time.Minute), EnqueuedAt: b.now})
	want := b.now.Add(-2 * time.Second) // the margin is at most a quarter of the lease
	b.lostAfter(0, busy)
	if lost := b.lostAfter(Patience, busy); !lost.Equal(want) {
		t.Errorf("messages before %s are lost, want %s", lost, want)
	}
}

func TestClockThatIsSetBackLosesNoMessage(t *testing.T) {
	t.Parallel()
	b := setup(Rules{})
	earlier := b.overtakeFirst().Add(-time.Hour)
	b.lostAfter(0, busy)
	b.Sent(b.now, []waybill.Message{{DeliveryID: 3, ClaimedAt: earlier}})
	if lost := b.lostAfter(Patience, busy); lost.After(earlier) {
		t.Errorf("messages before %s are lost, which includes the new one", lost)
	}
}

func TestSwitchLosesTheLastMessageToo(t *testing.T) {
	t.Parallel()
	b := setup(Rules{})
	b.send(1)
	b.Switched()
	if lost := b.lostAfter(0, busy); !lost.After(b.now) {
		t.Errorf("only messages before %s are lost", lost)
	}
}

func TestProbesOfASilentQueue(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		depth   func() backend.Depth
		seconds []int
	}{
		"empty":            {empty, []int{1, 2, 4, 8, 16, 26, 36}},
		"messages wait":    {busy, nil},
		"only newer tasks": {holding(5, 10*time.Second), []int{16, 32}},
		"unknown":          {func() backend.Depth { return backend.Depth{} }, []int{1, 2, 4, 8, 16, 32}},
	} {
		b := setup(Rules{})
		b.sleep(time.Hour) // an idle time is no silence
		b.send(3)
		var seconds []int
		for second := range 40 {
			if request, due := b.Lost(b.now, 10, c.depth); due {
				seconds = append(seconds, second)
				b.resend(request, 3)
			}
			b.sleep(time.Second)
		}
		if !slices.Equal(seconds, c.seconds) {
			t.Errorf("%s: probes in the seconds %v, want %v", name, seconds, c.seconds)
		}
	}
}

func TestOnlyATakenProbeShowsALoss(t *testing.T) {
	t.Parallel()
	for _, isTaken := range []bool{true, false} {
		b := setup(Rules{})
		b.send(3)
		b.Lane(b.now, store.Lane{Queued: 3, FirstQueued: b.now})
		b.sleep(Patience)
		request, _ := b.Lost(b.now, 10, empty)
		b.resend(request, 3)
		b.look() // the probe is still queued
		b.rows[2].Status = waybill.Cancelled
		if isTaken {
			b.take(3, 3)
		}
		b.look()
		if lost := b.lostAfter(0, empty); lost.Equal(b.now) != isTaken {
			t.Errorf("the probe was taken: %t, and messages before %s are lost", isTaken, lost)
		}
	}
}

func TestProbesAreQuickAgainAfterAnOutage(t *testing.T) {
	t.Parallel()
	b := setup(Rules{})
	unknown := func() backend.Depth { return backend.Depth{} }
	b.send(1)
	for range 600 {
		if request, due := b.Lost(b.now, 10, unknown); due {
			b.resend(request, 1)
		}
		b.sleep(time.Second)
	}
	b.rows[0].Status = waybill.Cancelled // so no worker ever takes the probe
	b.look()
	b.send(1)
	b.sleep(Patience)
	if _, due := b.Lost(b.now, 10, unknown); !due {
		t.Error("a new message waits for the backoff of an outage that is over")
	}
}
