package position

import (
	"testing"
	"time"
)

func TestIncomingPosition(t *testing.T) {
	const idMargin = 10_000
	var p Position
	for _, step := range []struct {
		what                       string
		first, drawn, next, oldest int64
		want                       int64
	}{
		{"the first poll", None, 50_000, 10, 10, 0},
		{"the next one", None, 55_000, 10, 10, 0},
		{"an earlier transaction is open", None, 60_000, 20, 9, 0},
		{"it has ended", None, 70_000, 30, 10, 50_000 - idMargin},
		{"a row waits", 55_000, 80_000, 40, 40, 55_000 - idMargin},
		{"it is fired", None, 80_000, 50, 50, 70_000 - idMargin},
		{"nothing is new", None, 80_000, 50, 50, 80_000 - idMargin},
		{"a whole read finds an old row", 20_000, 80_000, 50, 50, 20_000 - idMargin},
		{"the sequence has restarted", None, 1, 60, 60, 0},
	} {
		p.EndPoll(Polled{
			First: Start{ID: step.first}, Drawn: step.drawn, NextTransaction: step.next, OldestOpen: step.oldest,
		}, idMargin)
		if got := p.Current().ID; got != step.want {
			t.Fatalf("%s: the position is %d, want %d", step.what, got, step.want)
		}
	}
}

func TestIncomingIsReadWholeEachMinute(t *testing.T) {
	p := Position{from: Start{ID: 7}}
	start := time.Now()
	for i, want := range []int64{0, 7, 0, 7} {
		if got := p.BeginPoll(start.Add(time.Duration(i) * 30 * time.Second)).ID; got != want {
			t.Errorf("poll %d begins at %d, want %d", i, got, want)
		}
	}
}
