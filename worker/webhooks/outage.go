package webhooks

import (
	"maps"
	"sync"
	"time"
)

const (
	// downAfter is the number of failures in a row from which on an endpoint is down.
	downAfter = 5
	// longestPause is also the longest time for which a worker postpones a key.
	longestPause = 15 * time.Minute
	// forgetAfter ends an outage without further failures, so that the memory stays small.
	forgetAfter = 2 * longestRetryAfter
)

// outage is the failures of an endpoint since its last success.
type outage struct {
	last     time.Time
	length   time.Duration
	failures int
}

// add counts a failure, and the time since the last one up to longestGap.
func (o *outage) add(at time.Time, longestGap time.Duration) {
	if o.failures > 0 {
		o.length += min(at.Sub(o.last), longestGap)
	}
	o.last = at
	o.failures++
}

func (o outage) isDown() bool { return o.failures >= downAfter }

// pause is a tenth of the outage so far. So a single failure costs a second, and a day needs about 160 tries.
// The age of the delivery limits the outage, because another process may have had a success since its start.
func (o outage) pause(age time.Duration) time.Duration {
	return min(max(min(o.length, age)/10, time.Second), longestPause).Round(time.Second)
}

// outages has the outage of each endpoint that fails, as this process has seen it.
//
// The age of a delivery alone would need no memory. But it is also high while an endpoint catches up, and then
// each single failure would cause a long pause. A restart loses only the length of the next pauses.
type outages struct {
	mu      sync.Mutex
	byID    map[string]outage
	sweptAt time.Time
}

// add counts a failure.
func (all *outages) add(id string, longestGap time.Duration) outage {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.byID == nil {
		all.byID = map[string]outage{}
	}
	now := time.Now()
	if now.Sub(all.sweptAt) >= longestPause {
		all.sweptAt = now
		maps.DeleteFunc(all.byID, func(_ string, o outage) bool { return now.Sub(o.last) >= forgetAfter })
	}
	o := all.byID[id]
	o.add(now, longestGap)
	all.byID[id] = o
	return o
}

// lengthen makes an outage at least that long, and returns its length. That is 0 if it has ended.
func (all *outages) lengthen(id string, length time.Duration) time.Duration {
	all.mu.Lock()
	defer all.mu.Unlock()
	o, known := all.byID[id]
	if known {
		o.length = max(o.length, length)
		all.byID[id] = o
	}
	return o.length
}

func (all *outages) end(id string) {
	all.mu.Lock()
	defer all.mu.Unlock()
	delete(all.byID, id)
}
