package read

import (
	"context"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/memstore"
	"github.com/waybill-go/waybill/store"
)

// speed is how many deliveries the workers of a model settle each second.
const speed = 14.0

// model is the store of a receiver with a backlog. Times are seconds since the work on that backlog began.
type model struct {
	store.Store
	fired    int     // when the backlog arrived
	relay    int     // when it started
	workers  []int   // when they started
	outage   int     // how long workers were down, if they worked before
	arrivals float64 // each second
	overload bool    // instead of a backlog, twice as many arrive as workers settle

	began time.Time
	now   int

	owed    float64
	tallies []store.Tally
}

func (m *model) at(second int) time.Time { return m.began.Add(time.Duration(second) * time.Second) }

// run writes the figures as relays and workers do.
func (m *model) run() {
	const first, backlog = -900, 30_000
	unwritten, sampled := make([]float64, len(m.workers)), time.Time{}
	row := func(second int, receiver string) *store.Tally {
		minute := m.at(second).Truncate(time.Minute)
		i := slices.IndexFunc(m.tallies, func(t store.Tally) bool { return t.Minute.Equal(minute) && t.Receiver == receiver })
		if i < 0 {
			i, m.tallies = len(m.tallies), append(m.tallies, store.Tally{Minute: minute, Receiver: receiver, Owed: -1})
		}
		return &m.tallies[i]
	}
	for second := first; second <= m.now; second++ {
		m.owed += m.arrivals
		works := second > 0 || (m.fired == 0 && m.relay < 0) || (m.outage > 0 && second <= -m.outage)
		for i, started := range m.workers {
			if works {
				done := min(m.owed, speed/float64(len(m.workers)))
				m.owed, unwritten[i] = m.owed-done, unwritten[i]+done
			}
			if whole := math.Floor(unwritten[i]); whole > 0 && ((second-started)%10 == 0 || second == -m.outage && m.outage > 0) {
				row(second, "a").Succeeded += int64(whole)
				unwritten[i] -= whole
			}
		}
		if m.overload && second >= 0 {
			m.owed += 2 * speed
		} else if second == m.fired {
			m.owed += backlog
		}
		minute := m.at(second).Truncate(time.Minute)
		if second >= m.relay && !minute.Equal(sampled) && (second == m.relay || m.at(second).Second() == 1) {
			sampled = minute
			row(second, "").Bytes = 1
			row(second, "a").Owed = int64(m.owed)
		}
	}
}

func (m *model) Now(context.Context) (time.Time, error) { return m.at(m.now), nil }

func (m *model) Tallies(context.Context, time.Time) ([]store.Tally, error) { return m.tallies, nil }

func (m *model) Counts(context.Context) ([]store.Count, error) {
	due, runningDue := m.at(m.fired), m.at(m.fired)
	if m.overload {
		due = m.at(m.now / 2)
		runningDue = due.Add(-10 * time.Second / (2 * speed))
	}
	return []store.Count{
		{Receiver: "a", Status: waybill.Pending, Rows: int64(m.owed) - 10, Oldest: due, OwedSince: due},
		{Receiver: "a", Status: waybill.Running, Rows: 10, Oldest: m.at(m.now), OwedSince: runningDue},
	}, nil
}

func (m *model) Matching(_ context.Context, request store.CountRequest) (int, error) {
	rate := m.arrivals
	if m.overload {
		rate = 2 * speed
	}
	return int(rate * request.Filter.DueBefore.Sub(request.Filter.Since).Seconds()), nil
}

func (m *model) Processes(context.Context) (all []store.Process, err error) {
	add := func(kind string, started int) {
		all = append(all, store.Process{
			Kind: kind, Lanes: []string{waybill.DefaultLane}, Receivers: []string{"a"},
			StartedAt: m.at(started), SeenAt: m.at(m.now - (m.now-started)%10),
		})
	}
	add("relay", m.relay)
	for _, started := range m.workers {
		add("worker", started)
	}
	return all, nil
}

// read returns the receiver some seconds after its work began in a second of a minute.
func (m *model) read(t *testing.T, second, after int) *Receiver {
	t.Helper()
	return m.backlog(t, second, after).Receiver("a")
}

// emptyStore answers what a model doesn't. Many models can share it.
func emptyStore(t *testing.T) store.Store {
	reg := waybill.NewRegistry("shop")
	reg.Add(waybill.Receiver{Key: "a", Event: "*", Run: func(context.Context, *waybill.Delivery) error { return nil }})
	return memstore.New(t, reg)
}

func (m *model) backlog(t *testing.T, second, after int) *Backlog {
	t.Helper()
	if m.Store == nil {
		m.Store = emptyStore(t)
	}
	m.began, m.now = time.Date(2060, time.January, 1, 0, 0, second, 0, time.UTC), after
	m.run()
	backlog, err := BacklogOf(t.Context(), m, Quick)
	if err != nil {
		t.Fatal(err)
	}
	return backlog
}

func TestRatesAfterAStartInEachSecond(t *testing.T) {
	bubble.Slow(t)
	t.Parallel()
	const long = -800 // ago
	for name, test := range map[string]struct {
		model
		from int // the first second with a good forecast
	}{
		"backlog at the start":      {model{fired: long, workers: []int{0}}, 10},
		"backlog just before":       {model{fired: -2, workers: []int{0}}, 10},
		"start with arrivals":       {model{fired: long, workers: []int{0}, arrivals: 4}, 20},
		"relay starts last":         {model{fired: long, workers: []int{long, long + 3}}, 20},
		"burst":                     {model{relay: long, workers: []int{long + 3}}, 20},
		"burst for three workers":   {model{relay: long, workers: []int{long, long + 1, long + 7}}, 20},
		"burst with arrivals":       {model{relay: long, workers: []int{long + 9}, arrivals: 2}, 20},
		"workers return":            {model{fired: long, relay: long, workers: []int{0}, outage: 200}, 10},
		"they return with arrivals": {model{fired: long, relay: long, workers: []int{0}, outage: 200, arrivals: 4}, 20},
		"they return soon":          {model{fired: long, relay: long, workers: []int{0}, outage: 70}, 65},
		"a pause ends":              {model{fired: long, relay: long, workers: []int{long + 4}, outage: 200}, 70},
		"rolling restart":           {model{fired: long, relay: long, workers: []int{0}, outage: 1}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test.Store = emptyStore(t)
			failures := 0
			for second := range 60 {
				for _, after := range []int{0, 10, 20, 33, 47, 65, 70, 95, 130, 290, 330, 400} {
					if after < test.from {
						continue
					}
					m := test.model
					r := m.read(t, second, after)
					left := m.owed / (speed - m.arrivals)
					in := 60 * m.arrivals
					if r.InPerMinute != nil && (m.fired != 0 || after > 360) { // a burst has arrived too
						in = *r.InPerMinute
					}
					if !near(r.DoneIn.Seconds(), left) || !near(r.DonePerMinute, 60*speed) || !near(in, 60*m.arrivals) {
						failures++
						t.Errorf("%d s after a start in second %d: done in %.0f s, want %.0f; %.0f arrive and %.0f are done each minute",
							after, second, r.DoneIn.Seconds(), left, in, r.DonePerMinute)
					}
					if failures == 8 {
						return
					}
				}
			}
		})
	}
}

// The oldest delivery that waits is not the first one of an overload, so it does not show when the work began.
func TestOverloadFromEachSecond(t *testing.T) {
	bubble.Slow(t)
	t.Parallel()
	for second := range 60 {
		for _, after := range []int{30, 65, 200} {
			m := model{relay: -800, workers: []int{-797}, overload: true}
			if r := m.read(t, second, after); !near(r.DonePerMinute, 60*speed) || (after == 200 && !r.Grows) {
				t.Errorf("%d s after a start in second %d: %.0f are done each minute, grows: %t", after, second, r.DonePerMinute, r.Grows)
			}
		}
	}
}

func near(got, want float64) bool { return math.Abs(got-want) <= want/4 }

func TestErrorOfAnEstimateIsNoArrival(t *testing.T) {
	t.Parallel()
	for second := range 60 {
		m := model{fired: -800, workers: []int{0}, arrivals: 4}
		b := m.backlog(t, second, 200)
		r := b.Receiver("a")
		r.Estimated = true
		r.Waiting += 60 * speed * 5
		b.measure(r)
		if !near(*r.InPerMinute, 60*m.arrivals) || *r.growth >= 0 {
			t.Errorf("after a start in second %d, %.0f arrive each minute, and the growth is %.0f", second, *r.InPerMinute, *r.growth)
		}
	}
}
