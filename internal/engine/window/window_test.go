package window

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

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
	if b.Waiting() != waiting || b.Room() != room {
		t.Errorf("%s: %d messages wait and there is room for %d, want %d and %d", what, b.Waiting(), b.Room(), waiting, room)
	}
}

func TestLookFindsWhatStillWaits(t *testing.T) {
	t.Parallel()
	b := setup(Rules{})
	b.want(t, "at first", 0, start)
	b.send(start)
	b.want(t, "when all are sent", start, 0)
	b.sleep(20 * time.Millisecond)
	b.take(1, 90)
	b.look()
	if got := len(b.Ask()); got > lookupRows {
		t.Errorf("a look reads %d rows, want at most %d", got, lookupRows)
	}
	if n := b.Waiting(); n < start-90 || n > start-90+start/lookupRows+1 {
		t.Errorf("%d messages seem to wait, want about %d", n, start-90)
	}
	b.take(91, start)
	b.look()
	if b.Waiting() != 0 {
		t.Errorf("%d messages seem to wait when all were taken", b.Waiting())
	}
}

func TestWindowFollowsTheWorkers(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		perSecond, want int
	}{{1, 10}, {20, 200}, {400, 4000}, {5000, largest}} {
		b := setup(Rules{})
		for second, done := 0, 0; second < 100; second++ {
			if room := b.Room(); room > 0 {
				b.send(room)
			}
			b.sleep(time.Second)
			next := min(done+test.perSecond, len(b.rows))
			b.take(done+1, next)
			done = next
			b.look()
		}
		if got := b.Size(); got < test.want*4/5 || got > test.want*6/5 {
			t.Errorf("%d starts per second: a window of %d, want about %d", test.perSecond, got, test.want)
		}
		if got := b.Drain(); test.perSecond < 5000 && (got < float64(test.perSecond)*0.8 || got > float64(test.perSecond)*1.2) {
			t.Errorf("%d starts per second: %.1f were measured", test.perSecond, got)
		}
	}
}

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
	if !b.overtaken.IsZero() {
		t.Errorf("messages before %s count as lost, but no worker took any", b.overtaken)
	}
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
}

// Whatever workers do, no message is sent beyond the window, and the
// window always gets room again when workers take messages.
func TestWindowBounds(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		b := setup(Rules{Lease: time.Duration(rapid.IntRange(1, 600).Draw(t, "lease")) * time.Second, Unordered: rapid.Bool().Draw(t, "unordered")})
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			b.sleep(time.Duration(rapid.IntRange(1, 5000).Draw(t, "ms")) * time.Millisecond)
			switch rapid.IntRange(0, 3).Draw(t, "step") {
			case 0:
				room := b.Room()
				if room > 0 && b.Waiting()+room > b.Size() {
					t.Fatalf("room for %d, but %d wait and the window is %d", room, b.Waiting(), b.Size())
				}
				b.send(rapid.IntRange(0, room).Draw(t, "rows"))
			case 1:
				if n := len(b.rows); n > 0 {
					from := rapid.IntRange(1, n).Draw(t, "from")
					b.take(from, rapid.IntRange(from, n).Draw(t, "to"))
				}
			case 2:
				before := b.Size()
				b.look()
				if b.Size() < smallest || b.Size() > min(largest, max(2*before, smallest)) {
					t.Fatalf("a window of %d after %d", b.Size(), before)
				}
			case 3:
				b.Lane(b.now, store.Lane{EnqueuedAt: b.now, TakenAt: b.now, Expired: rapid.Bool().Draw(t, "expired")})
			}
		}
		b.take(1, len(b.rows))
		for range 1 + b.Waiting()/unorderedRows {
			b.look()
		}
		if b.Waiting() > 0 || b.Room() < smallest {
			t.Fatalf("%d wait and there is room for %d after workers took everything", b.Waiting(), b.Room())
		}
	})
}

func TestMaxWaitDefaultsToAQuarterOfTheLease(t *testing.T) {
	t.Parallel()
	var got []time.Duration
	for _, rules := range []Rules{{Lease: 5 * time.Minute}, {Lease: 20 * time.Second}, {Lease: time.Minute, MaxWait: 3 * time.Second}} {
		got = append(got, New(time.Now(), rules).rules.MaxWait)
	}
	if want := []time.Duration{10 * time.Second, 5 * time.Second, 3 * time.Second}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

func TestSleepingWorkersSleepOnceBeforeABacklog(t *testing.T) {
	t.Parallel()
	// The workers take 4 messages each millisecond, and sleep for 1.3 s when there are none.
	sleeps := func(rules Rules) (n int) {
		now := time.Unix(1e9, 0)
		w, awake, next := New(now, rules), now, 0
		var rows []waybill.Row
		for ; next < 20_000; now = now.Add(time.Millisecond) {
			for i := 0; i < 4 && !now.Before(awake); i++ {
				if next == len(rows) {
					n, awake = n+1, now.Add(1300*time.Millisecond)
					break
				}
				rows[next].Status, rows[next].TakenAt = waybill.Running, now
				next++
			}
			if !now.Before(w.LookAt(now)) {
				w.Look(now, rows)
			}
			for range min(w.Room(), 100) {
				m := waybill.Message{DeliveryID: int64(len(rows) + 1), ClaimedAt: now}
				rows = append(rows, waybill.Row{Message: m, Status: waybill.Queued, EnqueuedAt: now})
				w.Sent(now, []waybill.Message{m})
			}
		}
		return n
	}
	if with, without := sleeps(Rules{Lease: time.Hour, Sleeps: true}), sleeps(Rules{Lease: time.Hour}); with != 1 || without < 2 {
		t.Errorf("workers slept %d times, and %d times without the rule; want once, and more often", with, without)
	}
}
