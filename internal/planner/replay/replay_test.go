package replay

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/planner/coverage"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/sizing"
	"github.com/waybill-go/waybill/store"
)

func all(n int) Slots { return Slots{All: n, BesideIdle: n, OneReceiver: n} }

func TestAReplayAgreesWithTheSimulator(t *testing.T) {
	t.Parallel()
	s, _ := sizing.Scenario("burst")
	random, at := rand.New(rand.NewPCG(1, 1)), time.Duration(0)
	for range 2000 {
		if at += time.Millisecond; random.IntN(100) == 0 {
			at += 40 * time.Second
		}
		s.DueAt, s.RunTimes = append(s.DueAt, at), append(s.RunTimes, time.Duration(random.ExpFloat64()*2e9))
	}
	for _, s.Workers = range []int{5, 20} {
		want, err := sizing.Simulate(s)
		got := FromTimes(time.Time{}, s.DueAt, s.RunTimes).Demand(1, 0).Waits(all(s.Workers), 0.99)
		if err != nil || math.Abs(got.Long-want.LongWait) > want.LongWait/20 {
			t.Errorf("%d slots: %+v, and simulated %g s, %v", s.Workers, got, want.LongWait, err)
		}
	}
}

// A trace of this size isn't copied. Its slots shrink instead.
func TestGrowthAppliesToALargeTrace(t *testing.T) {
	t.Parallel()
	const jobs, growth = 200_000, 3
	due, runs := make([]time.Duration, jobs), make([]time.Duration, jobs)
	for i := range due { // they keep 10 slots busy, and 30 after the growth
		due[i], runs[i] = time.Duration(i)*time.Second/10, time.Second
	}
	grown := FromTimes(time.Time{}, due, runs).Demand(growth, 0)
	if waits := grown.Waits(all(36), 0.99); waits.Long > 1 {
		t.Errorf("with 36 slots, the p99 wait is %g s, want none", waits.Long)
	}
	// The work of 20,000 s takes 25,000 s.
	if waits := grown.Waits(all(24), 0.99); math.Abs(waits.Long-4950) > 100 {
		t.Errorf("with 24 slots, the p99 wait is %g s, want about 4,950 s", waits.Long)
	}
}

func TestALateAckDoesNotLengthenARun(t *testing.T) {
	t.Parallel()
	// Two slots run a backlog. The slower runs can only be from a time with more slots.
	for recorded, want := range map[float64]float64{0.03: 0.02, 0.015: 0.015, 0.06: 0.048, 1: 1} {
		var trace Trace
		for i := range 100 {
			trace.Jobs = append(trace.Jobs, Job{Waited: 0.01 * float64(i), Run: recorded})
		}
		if trace.trimAcks(2); math.Abs(trace.Jobs[0].Run-want) > 1e-6 {
			t.Errorf("a run of %g s became %g s, want %g s", recorded, trace.Jobs[0].Run, want)
		}
	}
}

func TestIdleTimeDoesNotHideLateAcks(t *testing.T) {
	t.Parallel()
	var trace Trace
	for i := range 200 { // each of two bursts first waits for a poll
		trace.Jobs = append(trace.Jobs, Job{Due: float64(i / 100 * 60), Waited: 0.5 + 0.01*float64(i%100), Run: 0.03})
	}
	if trace.trimAcks(2); math.Abs(trace.Jobs[0].Run-0.02) > 1e-6 {
		t.Errorf("a run takes %g s, want 0.02 s", trace.Jobs[0].Run)
	}
}

// testBundle writes a history. Its times are seconds since a week ago.
type testBundle struct {
	db    *stores.Database
	store store.Store
	start time.Time
	rows  []string
	tally map[int]int
}

const week = 7 * 24 * 3600

func setup(db *stores.Database) *testBundle {
	reg := waybill.NewRegistry("shop")
	reg.Add(waybill.Receiver{Key: "mail", Event: "*", Run: func(context.Context, *waybill.Delivery) error { return nil }})
	return &testBundle{db: db, store: db.Open(reg), start: time.Now().Add(-coverage.Week), tally: map[int]int{}}
}

func (b *testBundle) at(seconds int) string {
	if seconds < 0 {
		return "NULL"
	}
	return b.db.Time(b.start.Add(time.Duration(seconds) * time.Second))
}

func (b *testBundle) add(delivery int, outcome string, due, taken, ended int) {
	expired := outcome == "expired"
	digest := stores.Pick(b.db, map[string]string{"postgres": ", ''", "sqlite": ", x''", "mysql": ""})
	b.rows = append(b.rows, fmt.Sprintf("(%d, 1, 'mail', '', '%s', 1, 1, 20, '', %t, %s, %s, %[5]s, %s%s)",
		1000+delivery, strings.Replace(outcome, "expired", "cancelled", 1), expired, b.at(due), b.at(taken), b.at(ended), digest))
	b.tally[ended/60]++
}

func (b *testBundle) read(t *testing.T, within budget) *Trace {
	digest := stores.Pick(b.db, map[string]string{"postgres": ", target_digest", "sqlite": ", target_digest", "mysql": ""})
	b.db.Exec(`INSERT INTO #history (delivery_id, event_id, receiver, target, outcome, attempts, starts, max_attempts,
		claimed_by, has_expired, due_at, enqueued_at, taken_at, ended_at` + digest + ") VALUES " + strings.Join(b.rows, ","))
	var tallies []string
	for minute, n := range b.tally {
		at := b.start.Truncate(time.Minute).Add(time.Duration(minute) * time.Minute)
		tallies = append(tallies, fmt.Sprintf("(%s, 'mail', %d)", b.db.Time(at), n))
	}
	b.db.Exec("INSERT INTO #tally (minute, receiver, succeeded) VALUES " + strings.Join(tallies, ","))
	trace, err := within.read(t.Context(), b.store, waybill.DefaultLane, time.Time{}, time.Time{})
	if err != nil {
		t.Fatal(err)
	}
	return trace
}

func TestEveryKindOfWorkIsCounted(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		b := setup(db)
		for i := range 30 {
			b.add(i, "deferred", 100+2*i, 100+2*i, 102+2*i)
		}
		b.add(0, "succeeded", 100, 5000, 5002)
		b.add(1, "expired", 102, -1, 5003) // it has had its run
		b.add(40, "expired", 5000, -1, 5004)
		b.add(41, "cancelled", 5000, -1, 5005)
		if _, err := b.store.FireAll(t.Context(), waybill.Event{Name: "a", Payload: []byte("{}")}); err != nil {
			t.Fatal(err)
		}
		trace := b.read(t, budget{1000, 1000})
		got := fmt.Sprintf("%d %d %d %d %.1f", trace.Count(Started), trace.Count(Retry), trace.Count(Expired),
			trace.Count(Waiting), trace.Demand(1, 0).MeanRun())
		if got != "30 1 1 1 2.0" || trace.Minutes != nil || trace.Compare(all(1), 0.99, 0).Measured != 4 {
			t.Errorf("got %s from %+v", got, trace)
		}
	})
}

// Each state leaves other columns NULL, and a driver only notices a NULL of the wrong type when it reads one.
func TestUnfinishedWorkIsReadInEveryState(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		b := setup(db)
		for i := range 30 {
			b.add(i, "succeeded", 100+i, 100+i, 101+i)
		}
		event := waybill.Event{Name: "a", Payload: []byte("{}")}
		if _, err := b.store.FireAll(t.Context(), event, event, event); err != nil {
			t.Fatal(err)
		}
		claim := store.ClaimRequest{Relay: "relay", Receivers: []string{"mail"}, Limit: 2, Lease: time.Hour}
		queued, err := b.store.Claim(t.Context(), claim)
		if err != nil || len(queued) != 2 {
			t.Fatal(queued, err)
		}
		if _, err := b.store.Take(t.Context(), waybill.TakeRequest{Worker: "worker", Messages: []waybill.Message{queued[0].Message}}); err != nil {
			t.Fatal(err)
		}
		if trace := b.read(t, budget{1000, 1000}); trace.Count(Started) != 31 || trace.Count(Waiting) != 2 {
			t.Errorf("%d have started and %d are waiting, want 31 and 2", trace.Count(Started), trace.Count(Waiting))
		}
	})
}

// Beside a run in each hour, one slot takes 50 minutes for an import that is too large to be read.
func TestALargeHistoryIsSampledWhereItWasBusiest(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		const imported = 60*3600 + 90
		b := setup(db)
		for at := 90; at < week; at += 3600 {
			for i := 0; i == 0 || (at == imported && i < 600); i++ {
				b.add(len(b.rows), "succeeded", at, at+5*i, at+5*i+5)
			}
		}
		trace := b.read(t, budget{350, 7000})
		demand := trace.Demand(1, 0)
		waits, compared := demand.Waits(all(1), 0.99), trace.Compare(all(1), 0.99, 0)
		if len(trace.Jobs) > 350 || math.Abs(waits.Long-2960) > 150 || math.Abs(waits.WorstAt-imported) > 180 ||
			compared.Measured < 100 || compared.Measured != compared.Replayed {
			t.Errorf("%d jobs in %v give %+v and %+v", len(trace.Jobs), trace.Periods, waits, compared)
		}
	})
}
