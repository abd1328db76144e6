package read

import (
	"context"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/store"
)

// traffic is the store of a receiver that finishes up to ten deliveries a second, oldest first.
type traffic struct {
	*model
	due []time.Time // of the unfinished deliveries
}

// play starts the processes in a second of a minute, and calls check each second after that.
func play(t *testing.T, start int, arriving func(second int) int, check func(second int, r *Receiver)) {
	s := &traffic{model: &model{workers: []int{0}}}
	s.backlog(t, start, 0)
	s.tallies = nil
	unwritten := 0
	for ; s.now <= 200; s.now++ {
		now := s.at(s.now)
		if minute := now.Truncate(time.Minute); s.now == 0 || now.Equal(minute) {
			s.tallies = append(s.tallies, store.Tally{Minute: minute}, store.Tally{Minute: minute, Receiver: "a", Owed: int64(len(s.due))})
		}
		done := min(10, len(s.due))
		s.due, unwritten = s.due[done:], unwritten+done
		if s.now%10 == 0 {
			s.tallies[len(s.tallies)-1].Succeeded += int64(unwritten)
			unwritten = 0
		}
		for i, n := 0, arriving(s.now); i < n; i++ {
			s.due = append(s.due, now.Add(-time.Second*time.Duration(n-i)/time.Duration(n)))
		}
		backlog, err := BacklogOf(t.Context(), s, Quick)
		if err != nil {
			t.Fatal(err)
		}
		check(s.now, backlog.Receiver("a"))
	}
}

func (s *traffic) Counts(context.Context) ([]store.Count, error) {
	if len(s.due) <= 10 {
		return nil, nil
	}
	return []store.Count{
		{Receiver: "a", Status: waybill.Pending, Rows: int64(len(s.due) - 10), Oldest: s.due[10], OwedSince: s.due[10]},
		{Receiver: "a", Status: waybill.Running, Rows: 10, Oldest: s.at(s.now), OwedSince: s.due[0]},
	}, nil
}

func (s *traffic) Matching(_ context.Context, request store.CountRequest) (int, error) {
	return len(Where(s.due, func(due time.Time) bool {
		return !due.Before(request.Filter.Since) && due.Before(request.Filter.DueBefore)
	})), nil
}

func TestTrendOfAYoungBacklog(t *testing.T) {
	bubble.Slow(t)
	t.Parallel()
	// bursts adds size deliveries in each of the first seconds of a period to steady traffic.
	bursts := func(steady, size, seconds, period int) func(int) int {
		return func(second int) int {
			if second%period < seconds {
				return steady + size
			}
			return steady
		}
	}
	const once = 1000
	for name, test := range map[string]struct {
		arriving func(second int) int
		grows    bool
		from     int // the first second with that answer
	}{
		"overload":               {bursts(14, 0, 0, once), true, 15},
		"heavy overload":         {bursts(50, 0, 0, once), true, 10},
		"burst and overload":     {bursts(14, 2000, 1, once), true, 10},
		"burst":                  {bursts(0, 3000, 1, once), false, 0},
		"burst of five seconds":  {bursts(0, 600, 5, once), false, 0},
		"burst and some traffic": {bursts(5, 1000, 3, once), false, 0},
		"recurring bursts":       {bursts(0, 200, 1, 25), false, 0},
		"uneven traffic":         {bursts(4, 10, 5, 10), false, 0},
		"catches up slowly":      {bursts(8, 300, 1, once), false, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for _, start := range []int{0, 13, 31, 45, 58} {
				play(t, start, test.arriving, func(second int, r *Receiver) {
					if second >= test.from && (r.Grows != test.grows || r.Grows && r.DoneIn > 0) {
						t.Fatalf("%d s after a start in second %d: %d wait, %.0f finish each minute, done in %s, grows: %t",
							second, start, r.Waiting, r.settled, r.DoneIn, r.Grows)
					}
				})
			}
		})
	}
}
