//go:build soak

package failover_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/poll"
)

// figures logs and returns the longest time without a finished delivery, and the wait that 99 %
// of the deliveries do not exceed.
func (o *outage) figures() (gap, wait time.Duration) {
	o.Helper()
	o.mu.Lock()
	defer o.mu.Unlock()
	for i, at := range o.finished[1:] {
		gap = max(gap, at.Sub(o.finished[i]))
	}
	slices.Sort(o.waits)
	wait = o.waits[len(o.waits)*99/100]
	o.Logf("%d deliveries, %d surplus messages, longest time without a finished delivery %s, 99%% finished within %s",
		len(o.finished), o.refused.Load(), gap.Round(time.Millisecond), wait.Round(time.Millisecond))
	for _, line := range o.switches.Lines() {
		o.Log(strings.TrimSpace(line))
	}
	return gap, wait
}

// readsAll waits until Redis has no message left, so that all surplus messages are counted.
func (o *outage) readsAll() {
	o.Helper()
	poll.Until(o.T, "no message waits in Redis", func() bool { return o.waiting() == 0 })
	time.Sleep(time.Second) // for those that workers have just received
}

// These two run together, because the second has little load. Other tests would change their figures.
func TestLongFaultsOfRedis(t *testing.T) {
	t.Run("a minute without it", minuteWithoutRedis)
	t.Run("slow answers", slowRedis)
}

func minuteWithoutRedis(t *testing.T) {
	t.Parallel()
	const rate = 200
	o := newOutage(t, true)
	o.fireFor(20*time.Second, rate)
	waiting := o.kill()
	t.Logf("%d messages wait in Redis when it is killed", waiting)
	o.fireFor(time.Minute, rate)
	o.server.Start()
	o.fireFor(20*time.Second, rate)
	o.settles(100 * rate)
	o.readsAll()
	if gap, _ := o.figures(); gap > 2*time.Second {
		t.Errorf("no delivery finished for %s", gap)
	}
	if n, limit := int(o.refused.Load()), max(rate, waiting); n > limit { // more wait on a busy machine
		t.Errorf("%d surplus messages, want at most %d", n, limit)
	}
}

func TestBurstWithoutRedis(t *testing.T) {
	const rows = 20_000
	o := newOutage(t, true)
	o.run.Store(int64(20 * time.Millisecond))
	o.fire(rows)
	time.Sleep(5 * time.Second)
	waiting := o.kill()
	t.Logf("%d messages wait in Redis when it is killed", waiting)
	time.Sleep(10 * time.Second)
	o.server.Start()
	o.settles(rows)
	o.readsAll()
	if gap, _ := o.figures(); gap > 2*time.Second {
		t.Errorf("no delivery finished for %s", gap)
	}
	if n := int(o.refused.Load()); n > waiting {
		t.Errorf("%d surplus messages, want at most the %d that waited in Redis", n, waiting)
	}
}

// Connections stay open, so only a timeout shows the failure.
func TestHangingRedis(t *testing.T) {
	const rate = 200
	o := newOutage(t, true)
	o.fireFor(5*time.Second, rate)
	o.redis.Hold()
	o.fireFor(20*time.Second, rate)
	o.redis.Restore()
	o.settles(25 * rate)
	if gap, _ := o.figures(); gap > 2*time.Second {
		t.Errorf("no delivery finished for %s", gap)
	}
}

func slowRedis(t *testing.T) {
	t.Parallel()
	var waits []time.Duration
	for _, withFallback := range []bool{false, true} {
		o := newOutage(t, withFallback)
		o.fireFor(5*time.Second, 10)
		o.redis.Delay(500 * time.Millisecond)
		o.fireFor(20*time.Second, 10)
		o.settles(250)
		_, wait := o.figures()
		waits = append(waits, wait)
		o.redis.Restore()
	}
	if waits[1] >= waits[0] {
		t.Errorf("99%% finished within %s with the fallback, and %s without", waits[1], waits[0])
	}
}

// fireFor fires events at a rate per second.
func (o *outage) fireFor(length time.Duration, rate int) {
	o.Helper()
	began := time.Now()
	for fired, total := 0, int(length.Seconds()*float64(rate)); fired < total; time.Sleep(20 * time.Millisecond) {
		due := min(total, int(time.Since(began).Seconds()*float64(rate))) - fired
		o.fire(due)
		fired += due
	}
}
