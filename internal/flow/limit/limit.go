// Package limit calculates how many runs a concurrency and a rate allow. It has no clock and no store.
package limit

import (
	"fmt"
	"math"
	"time"
)

// A claim reads each row that counts against a limit. So these are bounded.
const (
	MaxConcurrency = 10_000
	MaxBurst       = 10_000
	MaxRate        = 1_000_000
	MinRate        = 1.0 / (366 * 24 * 60 * 60)
	longestRefill  = 10 * 366 * 24 * time.Hour
)

// Limit restricts the runs of a receiver or a key. A field that is zero sets no limit.
type Limit struct {
	Concurrency int     `json:"concurrency,omitempty"`
	Rate        float64 `json:"rate,omitempty"`  // per second
	Burst       int     `json:"burst,omitempty"` // see Size
}

// Check refuses a limit that cannot work.
func (l Limit) Check() error {
	switch {
	case l.Concurrency < 0 || l.Concurrency > MaxConcurrency:
		return fmt.Errorf("concurrency %d is not between 1 and %d", l.Concurrency, MaxConcurrency)
	case l.Rate != 0 && !(l.Rate >= MinRate && l.Rate <= MaxRate):
		return fmt.Errorf("a rate of %g a second is not between one a year and %d a second", l.Rate, MaxRate)
	case l.Burst < 0 || l.Burst > MaxBurst:
		return fmt.Errorf("burst %d is not between 1 and %d", l.Burst, MaxBurst)
	case l.Rate != 0 && float64(l.Burst)/l.Rate > longestRefill.Seconds():
		return fmt.Errorf("burst %d is more than ten years of the rate: lower it", l.Burst)
	}
	return nil
}

// None reports whether the limit restricts nothing.
func (l Limit) None() bool { return l.Concurrency == 0 && l.Rate == 0 }

// Size returns the burst. It defaults to one second of the rate, and is at least 1.
func (l Limit) Size() int {
	if l.Burst > 0 {
		return l.Burst
	}
	return int(min(max(l.Rate, 1), MaxBurst))
}

// Bucket is the state of a rate. The zero value has the whole burst.
type Bucket struct {
	Used float64   `json:"used"` // runs of the burst
	At   time.Time `json:"at"`
}

// Refill returns the bucket at a later time. It also adapts it to a changed limit or clock.
func (l Limit) Refill(b Bucket, now time.Time) Bucket {
	if b.At.After(now) && b.At.Sub(now) < time.Second { // a transaction that began later has committed first
		now = b.At
	}
	used := min(b.Used, float64(l.Size())) - max(now.Sub(b.At).Seconds(), 0)*l.Rate
	if l.Rate == 0 || used <= 0 {
		return Bucket{}
	}
	return Bucket{used, now}
}

// Spend returns a refilled bucket after n runs.
func (l Limit) Spend(b Bucket, n int, now time.Time) Bucket {
	if l.Rate == 0 || n == 0 {
		return b
	}
	if b.At.IsZero() {
		b.At = now
	}
	return Bucket{b.Used + float64(n), b.At}
}

// Free returns how many runs a refilled bucket allows.
func (l Limit) Free(b Bucket) int {
	if l.Rate == 0 {
		return math.MaxInt
	}
	const rounding = 1e-6
	return max(int(float64(l.Size())-b.Used+rounding), 0)
}

// Until returns the time after which a refilled bucket allows n runs.
func (l Limit) Until(b Bucket, n int) time.Duration {
	if l.Rate == 0 {
		return 0
	}
	return l.TimeFor(max(b.Used-float64(l.Size()-n), 0))
}

// TimeFor returns how long a limit with a rate needs to refill that many runs.
func (l Limit) TimeFor(runs float64) time.Duration {
	return time.Duration(math.Ceil(min(runs/l.Rate, longestRefill.Seconds())*1e6)) * time.Microsecond
}
