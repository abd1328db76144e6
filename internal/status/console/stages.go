package console

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/status/figures"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// Stages says where the owed deliveries of a lane are: in the database, in the queue or with a worker.
type Stages struct {
	Lane string `json:"lane"`

	// The database has the deliveries that wait for their first run, for another attempt or for their time.
	Waiting   int64 `json:"waiting"`
	Retrying  int64 `json:"retrying"`
	Scheduled int64 `json:"scheduled"`

	Queued  int64 `json:"queued"`
	Running int64 `json:"running"`
	Slots   int   `json:"slots"` // of its workers, which can also serve other lanes

	LongestRun float64 `json:"longest_run_seconds"` // of the deliveries that run now

	QueueLease float64 `json:"queue_lease_seconds"`
	OldestWait float64 `json:"oldest_queue_wait_seconds"` // of the deliveries that are queued now
	Times      Times   `json:"times"`
}

// InDatabase returns the number of deliveries that no relay has claimed.
func (s Stages) InDatabase() int64 { return s.Waiting + s.Retrying + s.Scheduled }

// Times says how long the newest runs of the last hour have waited and run.
type Times struct {
	Database Spread `json:"database"` // from due to enqueued; only first attempts, because others have a backoff
	Queue    Spread `json:"queue"`    // from enqueued to taken
	Run      Spread `json:"run"`
}

// Spread describes measured times.
type Spread struct {
	Count   int     `json:"count"`
	Median  float64 `json:"p50_seconds"`
	P99     float64 `json:"p99_seconds"`
	Longest float64 `json:"longest_seconds"`
}

// LaneStages returns the stages of each lane, in the order of Lanes. The counts are those of the report, so that
// they agree with its other figures.
func (r Report) LaneStages(ctx context.Context, st store.Store) ([]Stages, error) {
	queuedSince, err := figures.TableOf(r.store).QueuedSince(ctx)
	if err != nil {
		return nil, err
	}
	attempts, err := st.History(ctx, store.HistoryFilter{Limit: timedAttempts})
	if err != nil {
		return nil, err
	}
	byReceiver := map[string][]store.Attempt{}
	for _, attempt := range attempts {
		byReceiver[attempt.Receiver] = append(byReceiver[attempt.Receiver], attempt)
	}
	all := []Stages{}
	for _, lane := range r.Lanes {
		s := Stages{Lane: lane.Name, QueueLease: lane.QueueLease}
		s.Slots, _ = r.state.Slots(lane.Name)
		var ofLane []store.Attempt
		for _, receiver := range r.Receivers {
			if receiver.Lane != lane.Name {
				continue
			}
			s.add(receiver, r.stateOf(receiver).Queued)
			if since := queuedSince[receiver.Key]; r.stateOf(receiver).Queued > 0 && !since.IsZero() {
				s.OldestWait = max(s.OldestWait, r.At.Sub(since).Seconds())
			}
			if receiver.Running > 0 {
				s.LongestRun = max(s.LongestRun, r.At.Sub(r.stateOf(receiver).RunningSince).Seconds())
			}
			ofLane = append(ofLane, byReceiver[receiver.Key]...)
		}
		s.Times = r.timesOf(ofLane)
		all = append(all, s)
	}
	return all, nil
}

func (s *Stages) add(receiver *ops.Receiver, queued int64) {
	s.Waiting += receiver.Waiting - queued
	s.Retrying += receiver.Retrying
	s.Scheduled += receiver.Scheduled
	s.Queued += queued
	s.Running += receiver.Running
}

// timedAttempts is how many attempts are read for Times.
const timedAttempts = 1000

// timesOf returns how long the attempts of the last hour were in the database, in the queue and in their run.
func (r Report) timesOf(attempts []store.Attempt) Times {
	var database, queue, run []time.Duration
	for _, attempt := range attempts {
		if attempt.TakenAt.IsZero() || attempt.Outcome == string(waybill.Cancelled) || r.At.Sub(attempt.EndedAt) > time.Hour {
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
	return Times{Database: spreadOf(database), Queue: spreadOf(queue), Run: spreadOf(run)}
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
