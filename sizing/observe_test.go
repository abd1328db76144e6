package sizing

import (
	"math"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// testLane is a lane with times in seconds.
type testLane struct {
	Running
	now float64
}

func newTestLane(now float64) *testLane {
	return &testLane{now: now, Running: Running{Now: moment(seconds(now))}}
}

// add adds a row in its state at l.now.
func (l *testLane) add(due, enqueued, taken, ended float64) {
	at := func(s float64) time.Time { return moment(0).Add(time.Duration(math.Round(s * 1e9))) }
	status, oldest := waybill.Running, at(taken)
	switch {
	case ended <= l.now:
		l.Attempts = append(l.Attempts, store.Attempt{DueAt: at(due), EnqueuedAt: at(enqueued), TakenAt: at(taken), EndedAt: at(ended), Outcome: "succeeded"})
		return
	case enqueued > l.now:
		status, oldest = waybill.Pending, at(due)
	case taken > l.now:
		status, oldest = waybill.Queued, at(enqueued)
	}
	for i := range l.Counts {
		if l.Counts[i].Status == status {
			l.Counts[i].Rows++
			return
		}
	}
	l.Counts = append(l.Counts, store.Count{Status: status, Rows: 1, Oldest: oldest})
}

// burst adds rows that are enqueued together. Workers take them one after another.
func (l *testLane) burst(from float64, rows, workers int, run float64) {
	for i := range rows {
		taken := from + float64(i/workers)*run
		l.add(from, from, taken, taken+run)
	}
}

// trickle adds rows that become due one by one and are taken at once.
func (l *testLane) trickle(from float64, rows int, gap, run float64) {
	for i := range rows {
		due := from + float64(i)*gap
		l.add(due, due, due+0.01, due+0.01+run)
	}
}

func wantNear(t *testing.T, what string, got, want, within float64) {
	t.Helper()
	if math.Abs(got-want) > within*want {
		t.Errorf("%s is %g, want %g", what, got, want)
	}
}

func TestObserveBurst(t *testing.T) {
	t.Parallel()
	l := newTestLane(1000)
	l.trickle(100, 300, 2.5, 1)
	l.burst(900, 6000, 20, 1)
	o := Observe(l.Running)
	wantNear(t, "drain", o.Load.Drain, 20, 0.01)
	wantNear(t, "busy time", o.Busy, 98, 0.02)
	wantNear(t, "run", o.Load.Run.Seconds(), 1, 0.001)
	wantNear(t, "queued rows", float64(o.Queued), 6000-101*20, 0)
	if o.LowerBound || o.Due != 0 || o.Load.Backlog != o.Queued || o.Load.Arrivals > 0.41 || o.Quiet > 1 {
		t.Errorf("%+v", o)
	}
	a := mustSize(t, o.Load)
	wantNear(t, "minimum lease", a.MinLease, 199, 0.01)
}

// Idle workers do not show how fast they are.
func TestObserveIdleLane(t *testing.T) {
	t.Parallel()
	l := newTestLane(1000)
	l.trickle(100, 300, 2.5, 1)
	l.Slots = 20
	o := Observe(l.Running)
	wantNear(t, "drain", o.Load.Drain, 0.4, 0.01)
	if !o.LowerBound || o.Busy != 0 || o.Load.Workers != 20 {
		t.Errorf("%+v", o)
	}
	// Some workers poll an empty queue once per second, and are idle until then.
	l = newTestLane(1000)
	for i := range 5000 {
		due := 100 + float64(i)*0.1
		l.add(due, due, math.Ceil(due+1e-9), math.Ceil(due+1e-9)+0.05)
	}
	if o := Observe(l.Running); !o.LowerBound {
		t.Errorf("%+v", o)
	}
}

func TestObserveStalledLane(t *testing.T) {
	t.Parallel()
	l := newTestLane(1000)
	l.burst(-1000, 100, 1, 1)
	l.Counts = []store.Count{
		{Status: waybill.Queued, Rows: 12, Oldest: moment(100 * time.Second)},
		{Status: waybill.Pending, Rows: 800, Later: 50, Oldest: moment(200 * time.Second)},
		{Status: waybill.Failed, Rows: 7, Oldest: moment(0)},
	}
	if o := Observe(l.Running); o.Quiet != 900 || o.OldestWait != 900 || o.Queued != 12 || o.Due != 750 {
		t.Errorf("%+v, want 900 s without a run", o)
	}
	ready := 0
	l.Depth.Ready = &ready
	if o := Observe(l.Running); o.Queued != 0 {
		t.Errorf("%d queued rows in a queue without messages", o.Queued)
	}
	if o := Observe(Running{Now: moment(0)}); o.Load.Drain != 0 || o.Quiet != 0 || o.WaitP99 != 0 {
		t.Errorf("a lane without rows: %+v", o)
	}
}

func TestObserveWaits(t *testing.T) {
	t.Parallel()
	l := newTestLane(110)
	l.burst(0, 101, 1, 1)
	l.burst(105, 5, 1, 100)
	o := Observe(l.Running)
	wantNear(t, "median wait", o.WaitP50, 50, 0.03)
	wantNear(t, "99th percentile of the wait", o.WaitP99, 99, 0.02)
	wantNear(t, "wait of the oldest row", o.OldestWait, 5, 0.01)
}

// A burst does not change the steady rate.
func TestArrivals(t *testing.T) {
	t.Parallel()
	l := newTestLane(1e6)
	l.trickle(0, 5000, 0.01, 0)     // before
	l.trickle(100.05, 1000, 0.1, 0) // 10 per second
	l.trickle(150, 28_000, 0.0005, 0)
	l.trickle(300, 5000, 0.01, 0) // after
	wantNear(t, "arrivals", arrivals(l.Attempts, moment(100*time.Second), moment(200*time.Second)), 10, 0.02)
}

func TestRecurringBurstsAreTraffic(t *testing.T) {
	t.Parallel()
	for _, now := range []float64{74, 99, 124, 149, 499} {
		l := newTestLane(now)
		for at := 0.0; at < now; at += 25 {
			l.burst(at, 100, 5, 0.5)
		}
		wantNear(t, "arrivals", Observe(l.Running).Arrivals, 4, 0.25)
	}
}

// A run of 4 s starts every second, except during a pause of five minutes. No message ever waits in the queue.
func TestABacklogInTheDatabaseShowsTheDrain(t *testing.T) {
	t.Parallel()
	due := time.Unix(1e9, 0)
	r := Running{Slots: 10}
	for i := range 200 {
		taken := due.Add(time.Duration(i+i/100*300) * time.Second)
		r.Now = taken.Add(4 * time.Second)
		r.Attempts = append(r.Attempts, store.Attempt{Receiver: "a", DueAt: due, EnqueuedAt: taken, TakenAt: taken, EndedAt: r.Now})
	}
	for name, c := range map[string]struct {
		pending  store.Count
		measures bool
	}{
		"its own backlog":           {store.Count{Receiver: "a", Rows: 100, Oldest: due}, true},
		"another receiver's":        {store.Count{Receiver: "b", Rows: 100, Oldest: due}, false},
		"a few rows within a limit": {store.Count{Receiver: "a", Rows: 3, Oldest: due}, false},
		"scheduled rows":            {store.Count{Receiver: "a", Rows: 100, Later: 99, Oldest: due}, false},
		"a new burst":               {store.Count{Receiver: "a", Rows: 100, Oldest: r.Now}, false},
	} {
		c.pending.Status = waybill.Pending
		r.Counts = []store.Count{c.pending}
		if o := Observe(r); o.LowerBound == c.measures || (c.measures && (o.Load.Drain < 0.95 || o.Load.Drain > 1.05)) {
			t.Errorf("%s: got a drain of %g, as a lower bound: %t", name, o.Load.Drain, o.LowerBound)
		}
	}
}
