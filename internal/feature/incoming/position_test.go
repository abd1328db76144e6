package incoming

import (
	"testing"
	"time"
)

func TestIncomingPosition(t *testing.T) {
	var p position
	for _, step := range []struct {
		what                       string
		first, drawn, next, oldest int64
		want                       int64
	}{
		{"the first poll", none, 50_000, 10, 8, 0},
		{"an earlier transaction is open", none, 60_000, 20, 9, 0},
		{"it has ended", none, 70_000, 30, 10, 50_000 - idMargin},
		{"a row waits", 55_000, 80_000, 40, 40, 55_000 - idMargin},
		{"it is fired", none, 80_000, 50, 50, 80_000 - idMargin},
		{"a whole read finds an old row", 20_000, 80_000, 50, 50, 20_000 - idMargin},
		{"the sequence has restarted", none, 1, 60, 60, 0},
	} {
		p.endPoll(polled{
			first: start{id: step.first}, drawn: step.drawn, nextTransaction: step.next, oldestOpen: step.oldest,
		})
		if got := p.current().id; got != step.want {
			t.Fatalf("%s: the position is %d, want %d", step.what, got, step.want)
		}
	}
}

func TestIncomingIsReadWholeEachMinute(t *testing.T) {
	p := position{from: start{id: 7}}
	start := time.Now()
	for i, want := range []int64{0, 7, 0, 7} {
		if got := p.beginPoll(start.Add(time.Duration(i) * 30 * time.Second)).id; got != want {
			t.Errorf("poll %d begins at %d, want %d", i, got, want)
		}
	}
}
