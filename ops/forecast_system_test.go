//go:build system || soak

package ops_test

import (
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill/internal/test/soak"
)

func TestForecastsOfABurst(t *testing.T) {
	t.Parallel()
	runs := [2]time.Duration{3 * time.Second, 4 * time.Second}
	bursts := map[string]burst{
		"one lane":  {events: 800, runs: runs},
		"two lanes": {events: 800, runs: [2]time.Duration{runs[1], runs[1]}, lanes: [2]string{"a", "b"}},
		"arrivals":  {events: 650, runs: runs, every: 2 * time.Second},
	}
	for _, name := range soak.First(1, slices.Sorted(maps.Keys(bursts))) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, bursts[name].check)
		})
	}
}
