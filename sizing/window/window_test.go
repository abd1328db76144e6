package window

import (
	"fmt"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

func queued(id int64, at time.Time) waybill.Row {
	return waybill.Row{Message: waybill.Message{DeliveryID: id, ClaimedAt: at}, Status: waybill.Queued, EnqueuedAt: at}
}

func taken(row waybill.Row, at time.Time) waybill.Row {
	row.Status, row.TakenAt, row.ClaimedAt = waybill.Running, at, at
	return row
}

// testBundle is a window, and the rows that its relay sent.
type testBundle struct {
	*Window
	now  time.Time
	rows []waybill.Row // with the ids 1, 2, …
}

func setup(rules Rules) *testBundle {
	now := time.Unix(1e9, 0)
	if rules.Lease == 0 {
		rules.Lease = 5 * time.Minute
	}
	return &testBundle{Window: New(now, rules), now: now}
}

func (b *testBundle) sleep(d time.Duration) { b.now = b.now.Add(d) }

// send enqueues n rows.
func (b *testBundle) send(n int) {
	var messages []waybill.Message
	for range n {
		row := queued(int64(len(b.rows)+1), b.now)
		b.rows, messages = append(b.rows, row), append(messages, row.Message)
	}
	b.Sent(b.now, messages)
}

// take lets workers take the rows with the ids from and up to to.
func (b *testBundle) take(from, to int) {
	for i := from - 1; i < to; i++ {
		b.rows[i] = taken(b.rows[i], b.now)
	}
}

func (b *testBundle) look() {
	var rows []waybill.Row
	for _, id := range b.Ask() {
		rows = append(rows, b.rows[id-1])
	}
	b.Look(b.now, rows)
}

func (b *testBundle) want(t *testing.T, what string, waiting, room int) {
	t.Helper()
	if b.Waiting() != waiting || b.Room(b.now) != room {
		t.Errorf("%s: %d messages wait and there is room for %d, want %d and %d", what, b.Waiting(), b.Room(b.now), waiting, room)
	}
}

const start = 200 // the first size

func TestRowsThatWereNotTakenDoNotResizeTheWindow(t *testing.T) {
	t.Parallel()
	b := setup(Rules{})
	b.send(start)
	b.sleep(time.Minute)
	for i := range b.rows {
		switch i % 3 {
		case 0: // released
			b.rows[i].Status, b.rows[i].EnqueuedAt = waybill.Pending, time.Time{}
		case 1: // claimed again by another relay, and taken
			b.rows[i] = taken(queued(b.rows[i].DeliveryID, b.now), b.now)
		case 2: // deleted
			b.rows[i] = waybill.Row{}
		}
	}
	b.look()
	b.want(t, "when no row has the relay's claim", 0, start)
	if _, passed := b.Hold(); !passed.IsZero() {
		t.Errorf("messages before %s count as lost, but no worker took any", passed)
	}
}

// A worker that takes a later message proves that the earlier ones have left the queue.
func TestLostMessagesLeaveTheWindow(t *testing.T) {
	t.Parallel()
	b := setup(Rules{})
	b.send(start)
	b.sleep(patience)
	b.want(t, "when the queue was flushed", start, 1)
	b.send(1)
	b.take(start+1, start+1)
	b.sleep(10 * time.Millisecond)
	b.look()
	if b.Waiting() != 0 {
		t.Errorf("%d messages seem to wait when a worker took the probe", b.Waiting())
	}

	b = setup(Rules{})
	b.send(start)
	b.sleep(time.Second)
	b.Lane(b.now, store.Lane{EnqueuedAt: b.now, TakenAt: b.now})
	if b.Waiting() != start {
		t.Error("messages count as lost although they were sent only 1s before one that another relay sent")
	}
	b.sleep(longestMargin)
	b.Lane(b.now, store.Lane{EnqueuedAt: b.now, TakenAt: b.now})
	if b.Waiting() != start {
		t.Error("messages count as lost at once, although a worker may just have received them")
	}
	b.Lane(b.now, store.Lane{EnqueuedAt: b.now, TakenAt: b.now})
	if b.Waiting() != 0 {
		t.Errorf("%d messages seem to wait, want none: they were sent well before one that a worker took", b.Waiting())
	}
}

func TestProbesBecomeRare(t *testing.T) {
	t.Parallel()
	b := setup(Rules{Lease: time.Minute})
	b.send(start)
	probes := func(from, to int) (at []int) { // in seconds
		for s := from; s <= to; s++ {
			if b.Room(b.now) == 1 {
				at = append(at, s)
				b.send(1)
			}
			b.sleep(time.Second)
			b.look()
		}
		return at
	}
	if got := fmt.Sprint(probes(0, 250)); got != "[1 2 4 8 16 32 64 124 184 244]" {
		t.Errorf("probes after %s seconds", got)
	}
	b.Ready(3)
	if got := probes(251, 400); len(got) > 0 {
		t.Errorf("probes after %v seconds, want none while the queue has messages", got)
	}
	if !b.Stalled(b.now) {
		t.Error("the lane is not stalled after 400s without a take")
	}
	b.take(1, len(b.rows))
	b.look()
	if b.Stalled(b.now) || b.Quiet(b.now) {
		t.Error("the lane is still stalled after a take")
	}
}

// Rows of a relay that was killed are found by a probe when nothing else is due.
func TestExpiredRowsAreProbed(t *testing.T) {
	t.Parallel()
	b := setup(Rules{})
	b.Lane(b.now, store.Lane{Expired: true})
	if b.ProbeExpired(b.now) {
		t.Error("a probe is due at once")
	}
	b.sleep(patience)
	if b.ProbeExpired(b.now) {
		t.Error("a probe is due although all runs may just have ended")
	}
	b.Lane(b.now, store.Lane{Expired: true})
	if !b.ProbeExpired(b.now) {
		t.Error("no probe is due after a second")
	}
	b.send(1)
	if b.ProbeExpired(b.now) {
		t.Error("a second probe is due at once")
	}

	b = setup(Rules{Lease: time.Minute})
	b.Lane(b.now, store.Lane{Expired: true, TakenAt: b.now})
	b.sleep(59 * time.Second)
	if b.ProbeExpired(b.now) {
		t.Error("a probe is due although a worker is busy and may take the message next")
	}
	b.sleep(time.Second)
	if !b.ProbeExpired(b.now) {
		t.Error("no probe is due when workers took nothing for a whole lease")
	}
}

func TestHold(t *testing.T) {
	t.Parallel()
	b := setup(Rules{})
	if maxWait, passed := b.Hold(); maxWait != longestHold+5*time.Minute || !passed.IsZero() {
		t.Errorf("hold %s, %s before any take", maxWait, passed)
	}
	b.send(10)
	b.take(1, 1)
	b.look()
	if _, passed := b.Hold(); !passed.IsZero() {
		t.Errorf("passed %s at once, although a worker may just have received an older message", passed)
	}
	b.Lane(b.now, store.Lane{})
	if _, passed := b.Hold(); !passed.Equal(b.now.Add(-longestMargin)) {
		t.Errorf("passed %s, want 5s before the message that was taken", passed)
	}
	if maxWait, _ := setup(Rules{Unordered: true}).Hold(); maxWait != 0 {
		t.Errorf("expired rows of an unordered queue are held for %s", maxWait)
	}
}

// Otherwise all messages would count as lost, until the clock is where it was.
func TestDatabaseClockIsSetBack(t *testing.T) {
	t.Parallel()
	b := setup(Rules{})
	running := store.Lane{EnqueuedAt: b.now.Add(time.Hour), TakenAt: b.now.Add(time.Hour)}
	b.Lane(b.now, running)
	b.send(start)
	b.Lane(b.now, running)
	b.want(t, "while a run of the later time goes on", start, 0)
}

func TestUnorderedQueue(t *testing.T) {
	t.Parallel()
	b := setup(Rules{Unordered: true})
	b.send(start)
	b.sleep(time.Second)
	for i := range b.rows {
		if i%2 == 0 {
			b.take(i+1, i+1)
		}
	}
	b.look()
	if b.Waiting() != start/2 {
		t.Errorf("%d messages wait, want %d", b.Waiting(), start/2)
	}
	b.Lane(b.now, store.Lane{EnqueuedAt: b.now.Add(time.Hour)})
	if b.Waiting() != start/2 {
		t.Error("messages count as lost although the queue has no order")
	}
}
