package planner

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

var start = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// steady returns a lane of 20 slots. It has run 1,000 rows that came at a gap, and each has waited in the queue.
func steady(gap, wait, run time.Duration) ops.Measurement {
	m := ops.Measurement{Lease: 5 * time.Minute}
	m.Slots = 20
	for i := range 1000 {
		due := start.Add(time.Duration(i) * gap)
		m.Now = due.Add(wait + run)
		m.Attempts = append(m.Attempts, store.Attempt{
			Receiver: "mail", DueAt: due, EnqueuedAt: due, TakenAt: due.Add(wait), EndedAt: m.Now,
		})
	}
	return m
}

func TestAdviceForARunningLane(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	backlog := func(m *ops.Measurement) { m.Counts = []store.Count{{Status: waybill.Pending, Rows: 50_000}} }
	// burst is the backlog after 20 slots have run its first rows.
	burst := func(m *ops.Measurement) {
		backlog(m)
		for i := range m.Attempts {
			m.Attempts[i].DueAt = start
		}
	}
	for name, test := range map[string]struct {
		lane        ops.Measurement
		change      func(*ops.Measurement)
		within      time.Duration
		verdict     Verdict
		want, lacks []string
	}{
		"the window holds a backlog back": {
			lane: steady(100*ms, 10*time.Second, 2*time.Second), change: burst, verdict: LongEnough,
			want: []string{"50,000 deliveries finish in about 1h23m", "(measured on"}, lacks: []string{"--no-window"},
		},
		"due rows count without a window": {
			lane:   steady(100*ms, 10*time.Second, 2*time.Second),
			change: func(m *ops.Measurement) { burst(m); m.NoWindow = true }, verdict: TooShort,
			want: []string{"relays runs with --no-window: A queue lease of 300s (5m) is too short"},
		},
		"a slow queue is no lack of slots": {
			lane: steady(100*ms, 4500*ms, 100*ms), verdict: LongEnough,
			want:  []string{"You have enough slots to keep up with 10", "200/s (usable slots ÷ run time)"},
			lacks: []string{"never clear", "1.1s", "--no-window"},
		},
		"a measured wait beats the calculated one": {
			lane:   steady(100*ms, 4500*ms, 100*ms),
			change: func(m *ops.Measurement) { m.NoWindow, m.Lease = true, 5*time.Second }, verdict: Tight,
			want: []string{"Messages have waited 4.5s"}, lacks: []string{"is expected to"},
		},
		"full slots": {
			lane: steady(100*ms, time.Second, 1950*ms), verdict: LongEnough,
			want: []string{"Use 22 slots", "Less than 10%", "mail: Use a Timeout"},
		},
		"a plan for idle workers counts their arrivals": {
			lane: steady(100*ms, ms, 2*time.Second), change: backlog, within: 30 * time.Minute, verdict: LongEnough,
			want: []string{"Use 85 slots", "arrivals of 10"},
		},
		"workers were added": {
			lane:   steady(100*ms, 10*time.Second, 2*time.Second),
			change: func(m *ops.Measurement) { burst(m); m.Slots, m.SlotsSince = 80, m.Now },
			within: 30 * time.Minute, verdict: LongEnough, want: []string{"You have enough slots", "need 62 slots"},
		},
		"a plan does not rely on spare slots that were in use": { // 61 must run
			lane:   steady(100*ms, 10*time.Second, 2*time.Second),
			change: func(m *ops.Measurement) { burst(m); m.Workers, m.Receivers = 2, 3 },
			within: 30 * time.Minute, verdict: LongEnough, want: []string{"Use 65 slots", "about 1h23m"},
		},
		"workers were stopped": {
			lane:   steady(100*ms, 10*time.Second, 2*time.Second),
			change: func(m *ops.Measurement) { burst(m); m.Slots = 10 }, verdict: LongEnough, want: []string{"about 2h45m"},
		},
		"all workers were stopped": {
			lane:   steady(100*ms, 10*time.Second, 2*time.Second),
			change: func(m *ops.Measurement) { burst(m); m.Slots = 0 }, verdict: LongEnough, want: []string{"No worker is running"},
		},
		"the slots of stopped workers that had kept up come from the run time": {
			lane:   steady(100*ms, ms, 2*time.Second),
			change: func(m *ops.Measurement) { m.Slots = 0 }, verdict: LongEnough,
			want: []string{"Use 23 slots to keep up with 10", "No worker is running", "slots ÷ run time"}, lacks: []string{"With "},
		},
		"each receiver has its own options": {
			lane: steady(time.Minute, ms, time.Second), verdict: LongEnough,
			change: func(m *ops.Measurement) {
				for i, key := range slices.Concat(slices.Repeat([]string{"report", stored.AsynqOutbox("bulk")}, 30), []string{"rare"}) {
					m.Attempts[i].Receiver, m.Attempts[i].EndedAt = key, m.Attempts[i].TakenAt.Add(4*time.Minute)
				}
			},
			want: []string{
				"mail: Use a Timeout of 30s.", "report: Use a Timeout of 12m.", "The longest of 30 runs took 4m.",
				"rare: Waybill needs 30 runs to recommend a Timeout, and has seen 1.",
			},
			lacks: []string{"bulk", "Lease"},
		},
	} {
		if test.change != nil {
			test.change(&test.lane)
		}
		question := questionOf("default", test.lane, waybill.NewRegistry("shop"), time.Time{})
		question.Within = test.within
		r, err := fromAverages(question)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		text := strings.Join(append(slices.Concat(r.Paragraphs()...), r.Input()), "\n")
		has := func(part string) bool { return strings.Contains(text, part) }
		lacks := func(part string) bool { return !has(part) }
		if r.Verdict != test.verdict || slices.ContainsFunc(test.want, lacks) || slices.ContainsFunc(test.lacks, has) {
			t.Errorf("%s: want %q with %q and without %q, got %q:\n%s", name, test.verdict, test.want, test.lacks, r.Verdict, text)
		}
	}
}

func TestAdviceOnlyChangesTheLeaseOfATransaction(t *testing.T) {
	run := func(context.Context, *waybill.Delivery) error { return nil }
	runTx := func(context.Context, any, *waybill.Delivery) error { return nil }
	for name, c := range map[string]struct {
		receiver waybill.Receiver
		run      time.Duration
		lease    float64
	}{
		"the default":         {waybill.Receiver{Run: run}, 4 * time.Minute, 80},
		"its own":             {waybill.Receiver{Run: run, Options: waybill.Options{Lease: time.Minute}}, 4 * time.Minute, 60},
		"a short transaction": {waybill.Receiver{RunTx: runTx, TxType: "pgx.Tx"}, time.Second, 300},
		"a long transaction":  {waybill.Receiver{RunTx: runTx, TxType: "pgx.Tx"}, 4 * time.Minute, 720},
	} {
		reg, m := waybill.NewRegistry("shop"), steady(time.Second, 0, time.Second)
		c.receiver.Key, c.receiver.Event = "mail", "a"
		reg.Add(c.receiver)
		m.Attempts[0].EndedAt = m.Attempts[0].TakenAt.Add(c.run)
		got := receiversOf(m, reg, time.Time{})[0]
		if got.Lease != c.lease || strings.Contains(got.lines()[0], "Lease") != (c.lease == 720) {
			t.Errorf("%s: got %+v and %q, want a lease of %g s", name, got, got.lines(), c.lease)
		}
	}
}
