package river_test

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	riverqueue "github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivertype"
)

// report is a job of the team. Its name says how it behaves.
type report struct{ Name string }

func (report) Kind() string { return "report" }

func workReport(ctx context.Context, job *riverqueue.Job[report]) error {
	switch name := job.Args.Name; {
	case name == "fails", name == "fails once" && job.Attempt == 1:
		return errors.New("no paper")
	case name == "panics":
		panic("no ink")
	case name == "cancels":
		return riverqueue.JobCancel(errors.New("not needed"))
	case name == "snoozes":
		return riverqueue.JobSnooze(time.Hour)
	case name == "inserts":
		_, err := riverqueue.ClientFromContext[pgx.Tx](ctx).Insert(ctx, report{"child"}, nil)
		return err
	}
	return nil
}

type retrySoon struct{}

func (retrySoon) NextRetry(*rivertype.JobRow) time.Time {
	return time.Now().Add(100 * time.Millisecond)
}

// teamClient returns the team's own client. Its limits are longer than those of River and Waybill.
func (b *testBundle) teamClient(t *testing.T) *riverqueue.Client[pgx.Tx] {
	t.Helper()
	workers := riverqueue.NewWorkers()
	riverqueue.AddWorker(workers, riverqueue.WorkFunc(workReport))
	const month = 30 * 24 * time.Hour
	client, err := riverqueue.NewClient(riverpgxv5.New(connect(t, b.url)), &riverqueue.Config{
		Queues: map[string]riverqueue.QueueConfig{"default": {MaxWorkers: 4}}, Workers: workers,
		MaxAttempts: 2, RetryPolicy: retrySoon{}, RescueStuckJobsAfter: month,
		CompletedJobRetentionPeriod: month, CancelledJobRetentionPeriod: month, DiscardedJobRetentionPeriod: month,
		Logger: slog.New(slog.DiscardHandler), TestOnly: true, // starts without random waits
		PeriodicJobs: []*riverqueue.PeriodicJob{riverqueue.NewPeriodicJob(riverqueue.PeriodicInterval(200*time.Millisecond),
			func() (riverqueue.JobArgs, *riverqueue.InsertOpts) { return report{"periodic"}, nil }, nil)},
	})
	if err != nil {
		t.Fatal(err)
	}
	return client
}
