package sizing

import (
	"math"
	"time"
)

// Burst is a backlog that is enqueued at once, without a window.
type Burst struct {
	Rows       int
	Drain      float64       // rows per second
	Lease      time.Duration // the queue lease
	StaleShare float64       // cost of a stale message as a share of a run
}

// Prediction has the effects of a lease on a burst.
type Prediction struct {
	// StaleMessages is the approximate number of stale messages. If Converges is false, it
	// counts those until the calculation stopped.
	StaleMessages int `json:"stale_messages"`
	// Converges is false if the backlog never ends. Then every message is stale when a
	// worker receives it, and each expired lease adds another message.
	Converges bool `json:"converges"`
	// CollapseFrom is the smallest backlog that never ends, or 0.
	CollapseFrom int     `json:"collapse_from_rows"`
	Finish       float64 `json:"finish_seconds"` // 0 if never
}

// Predict calculates the effects of a lease on a burst. It ignores the time that relays need.
func Predict(b Burst) (Prediction, error) {
	if err := check(
		value{"rows", float64(b.Rows), 0}, value{"drain", b.Drain, 0}, value{"stale share", b.StaleShare, 0},
		value{"lease", b.Lease.Seconds(), 1e-9},
	); err != nil {
		return Prediction{}, err
	}
	if b.Drain == 0 {
		return Prediction{}, ErrNoDrain
	}
	stale, converges := b.waves()
	p := Prediction{StaleMessages: int(min(math.Round(stale), 1e18)), Converges: converges, CollapseFrom: b.collapseFrom()}
	if converges {
		p.Finish = (float64(b.Rows) + stale*b.StaleShare) / b.Drain
	}
	return p, nil
}

// waves adds up the stale messages. All rows that do not start within a lease expire together and
// are enqueued again, behind their stale messages.
func (b Burst) waves() (stale float64, converges bool) {
	start := b.Lease.Seconds() * b.Drain // rows that start within a lease
	wave := max(0, float64(b.Rows)-start)
	if wave > 0 && wave*b.StaleShare >= start {
		return wave, false
	}
	for range 1_000_000 {
		if wave == 0 {
			return stale, true
		}
		stale += wave
		wave = max(0, wave*(1+b.StaleShare)-start)
	}
	return stale, false
}

// collapseFrom returns the smallest burst that never ends, or 0. In such a burst the stale
// messages alone keep workers busy for a lease.
func (b Burst) collapseFrom() int {
	rows := math.Ceil(b.Lease.Seconds() * b.Drain * (1 + 1/b.StaleShare))
	if rows > 1e15 { // also if stale messages cost nothing
		return 0
	}
	return int(rows)
}

// seconds returns a Duration, at most 100 years.
func seconds(value float64) time.Duration {
	return time.Duration(math.Round(min(value, longest.Seconds()) * 1e9))
}
