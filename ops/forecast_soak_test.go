//go:build soak

package ops_test

import (
	"testing"
	"time"
)

func TestForecastsOfLongBursts(t *testing.T) {
	t.Parallel()
	const s = time.Second
	two := [2]string{"a", "b"}
	checkBursts(t, map[string]burst{
		"more than a sample":     {events: 6000, runs: [2]time.Duration{s / 5, s}, lanes: two},
		"arrivals in two lanes":  {events: 800, runs: [2]time.Duration{s, 4 * s}, lanes: two, every: s},
		"slow in one lane":       {events: 600, runs: [2]time.Duration{s, 8 * s}},
		"slow in one lane, long": {events: 1500, runs: [2]time.Duration{s, 8 * s}},
		"similar in one lane":    {events: 400, runs: [2]time.Duration{4 * s, 8 * s}},
		"slow in two lanes":      {events: 600, runs: [2]time.Duration{s, 8 * s}, lanes: two},
		"both slow in two lanes": {events: 200, runs: [2]time.Duration{8 * s, 16 * s}, lanes: two},
	})
}
