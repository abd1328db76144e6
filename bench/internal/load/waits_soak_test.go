//go:build soak

package load

import (
	"maps"
	"slices"
	"testing"
)

func TestCalculatedWaits(t *testing.T) {
	t.Parallel()
	all := Scenarios(1)
	for _, c := range []struct {
		name    string
		workers int
		want    Sample
	}{
		{"burst4", 14, Sample{BusyP99: 0}},
		{"burst4", 13, Sample{BusyP99: 1300}}, // the receiver gets 39 slots for its 40 jobs
		{"burst4", 6, Sample{BusyP99: 2600}},
		{"hotkey", 7, Sample{BusyP99: 0, OthersP99: 0}},
		{"hang", 3, Sample{OthersP99: 0}},
	} {
		s := all[slices.IndexFunc(all, func(s Scenario) bool { return s.Name == c.name })]
		s.Workers = c.workers
		if got := s.Calculated(); !maps.Equal(got, c.want) {
			t.Errorf("%s with %d workers: got %v, want %v", c.name, c.workers, got, c.want)
		}
	}
}
