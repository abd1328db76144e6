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

// Size returns the size of the bucket, which is also how many runs may wait in the queue. Without a Burst it is one second
// of the rate, and at least 1, so that workers that poll their queue still reach the rate.
func (l Limit) Size() int {
	if l.Burst > 0 {
		return l.Burst
	}
	return int(min(max(l.Rate, 1), MaxBurst))
}

// AtOnce returns how many runs a full bucket allows. Without a Burst it is a tenth of the size, because a whole second's
// runs would double the rate in the first second.
func (l Limit) AtOnce() int {
	if l.Burst > 0 {
		return l.Burst
	}
	return int(min(max(l.Rate/10, 1), MaxBurst))
}

// Whole returns a limit that allows its whole size at once, for a caller that doesn't come back when more runs are due.
func (l Limit) Whole() Limit {
	if l.Rate > 0 {
		l.Burst = l.Size()
	}
	return l
}

// used returns Bucket.Used, including the part of the size that AtOnce doesn't allow. Spend stores that part as used,
// instead of using a smaller bucket, because a claim with Whole would otherwise find it free after each of the others.
//
// A claim always comes a little after its run was due. It keeps what the rate has added since, for up to a tenth of a
// second, or else a backlog under a low rate would fall behind with each run.
func (l Limit) used(b Bucket) float64 {
	withheld := float64(l.Size() - l.AtOnce())
	kept := l.Rate/10 - float64(l.AtOnce()-1)
	if b.Used <= withheld-kept+2*rounding {
		return max(b.Used, withheld)
	}
	return b.Used
}

const rounding = 1e-6 // of a run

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
	return Bucket{l.used(b) + float64(n), b.At}
}

// Free returns how many runs a refilled bucket allows.
func (l Limit) Free(b Bucket) int {
	if l.Rate == 0 {
		return math.MaxInt
	}
	return max(int(float64(l.Size())-l.used(b)+rounding), 0)
}

// Until returns the time after which a refilled bucket has room for n runs.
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
