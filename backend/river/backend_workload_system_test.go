//go:build system || soak

package river_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/jackc/pgx/v5"
	riverqueue "github.com/riverqueue/river"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/store/postgres"
)

// startTeam starts the team's client on jobs that an earlier run has left.
func (b *testBundle) startTeam(t *testing.T) *riverqueue.Client[pgx.Tx] {
	t.Helper()
	b.exec(t, `INSERT INTO river_job (args, kind, attempt, max_attempts, queue, state, attempted_at, finalized_at)
		SELECT jsonb_build_object('Name', state || ' for ' || age), 'report', 1, 2, 'default', state::river_job_state,
		       now() - age::interval, CASE WHEN state <> 'running' THEN now() - age::interval END
		FROM unnest('{running,completed,cancelled,discarded}'::text[]) AS state, unnest('{10 days,40 days}'::text[]) AS age`)
	client := b.teamClient(t)
	if err := client.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		if err := client.Stop(ctx); err != nil {
			t.Error(err)
		}
	})
	b.awaitPeriodic(t)
	return client
}

// Only River's leader enqueues periodic jobs.
func (b *testBundle) awaitPeriodic(t *testing.T) {
	t.Helper()
	const done = "args ->> 'Name' = 'periodic' AND state = 'completed'"
	before := b.jobs(t, done)
	poll.Until(t, "the periodic job runs three times", func() bool { return b.jobs(t, done) >= before+3 })
}

// startWaybill starts a relay and a worker. deliver fires an event and waits for its receiver.
func (b *testBundle) startWaybill(t *testing.T) (deliver func()) {
	t.Helper()
	type placed struct{}
	var calls atomic.Int64
	reg := waybill.NewRegistry("shop")
	waybill.Declare[placed](reg, "order.placed")
	waybill.On(reg, "mail", func(context.Context, placed) error {
		calls.Add(1)
		return nil
	})
	if _, err := postgres.Migrate(t.Context(), b.pool); err != nil {
		t.Fatal(err)
	}
	st, err := postgres.Open(t.Context(), b.pool, reg)
	if err != nil {
		t.Fatal(err)
	}
	stopped := make(chan error, 1)
	go func() { stopped <- bridge.Run(t.Context(), st, b.Backend) }()
	t.Cleanup(func() {
		if err := <-stopped; err != nil {
			t.Error(err)
		}
	})
	deliver = func() {
		t.Helper()
		before := calls.Load()
		if _, err := st.FireNow(t.Context(), placed{}); err != nil {
			t.Fatal(err)
		}
		poll.Until(t, "the receiver runs", func() bool { return calls.Load() == before+1 })
	}
	deliver()
	return deliver
}

func TestTeamWorkload(t *testing.T) {
	t.Parallel()
	want := map[string]string{ // state, attempts and errors
		"works": "completed 1 0", "fails once": "completed 2 1", "fails": "discarded 2 2", "panics": "discarded 2 2",
		"cancels": "cancelled 1 1", "snoozes": "scheduled 0 0", "inserts": "completed 1 0", "child": "completed 1 0",
		"later": "scheduled 0 0", "without a worker": "available 0 0",
		"running for 10 days": "running 1 0", "running for 40 days": "completed 2 1",
		"completed for 10 days": "completed 1 0", "cancelled for 10 days": "cancelled 1 0", "discarded for 10 days": "discarded 1 0",
	}
	for _, start := range []string{"never", "first", "second"} {
		t.Run("Waybill starts "+start, func(t *testing.T) {
			t.Parallel()
			b, deliver := setup(t), func() {}
			if start == "first" {
				deliver = b.startWaybill(t)
			}
			client := b.startTeam(t)
			if start == "second" {
				deliver = b.startWaybill(t)
			}
			for name, options := range map[string]*riverqueue.InsertOpts{
				"works": nil, "fails once": nil, "fails": nil, "panics": nil, "cancels": nil, "snoozes": nil, "inserts": nil,
				"later": {ScheduledAt: time.Now().Add(time.Hour)}, "without a worker": {Queue: "waybill-default"},
			} {
				if _, err := client.Insert(t.Context(), report{name}, options); err != nil {
					t.Fatal(err)
				}
				deliver()
			}
			b.awaitPeriodic(t)
			var got map[string]string
			defer func() {
				if t.Failed() {
					t.Logf("the team's jobs (-want +got):\n%s", cmp.Diff(want, got))
				}
			}()
			poll.Until(t, "the team's jobs have their results", func() bool {
				got = nil
				err := b.pool.QueryRow(t.Context(), `
					SELECT json_object_agg(args ->> 'Name', concat_ws(' ', state, attempt, coalesce(cardinality(errors), 0)))
					FROM river_job WHERE kind = 'report' AND args ->> 'Name' <> 'periodic'`).Scan(&got)
				return err == nil && cmp.Equal(want, got)
			})
		})
	}
}
