package show

import (
	"math"
	"slices"
	"time"

	"github.com/waybill-go/waybill/store"
)

// Spread has the fields of ops.Spread.
type Spread struct {
	Count                int
	Median, P99, Longest float64
}

// TimedAttempts is how many attempts are read for Times.
const TimedAttempts = 1000

// Times returns how long the attempts of the last hour were in the database, in the queue and in their run.
func Times(attempts []store.Attempt, now time.Time) (inDatabase, inQueue, inRun Spread) {
	var database, queue, run []time.Duration
	for _, attempt := range attempts {
		if attempt.TakenAt.IsZero() || now.Sub(attempt.EndedAt) > time.Hour {
			continue
		}
		run = append(run, attempt.EndedAt.Sub(attempt.TakenAt))
		if attempt.EnqueuedAt.IsZero() {
			continue
		}
		queue = append(queue, attempt.TakenAt.Sub(attempt.EnqueuedAt))
		if attempt.Attempts == 1 {
			database = append(database, attempt.EnqueuedAt.Sub(attempt.DueAt))
		}
	}
	return spreadOf(database), spreadOf(queue), spreadOf(run)
}

func spreadOf(times []time.Duration) Spread {
	if len(times) == 0 {
		return Spread{}
	}
	slices.Sort(times)
	quantile := func(share float64) float64 {
		rank := int(math.Ceil(share * float64(len(times))))
		return max(0, times[rank-1].Seconds())
	}
	return Spread{Count: len(times), Median: quantile(0.5), P99: quantile(0.99), Longest: quantile(1)}
}
