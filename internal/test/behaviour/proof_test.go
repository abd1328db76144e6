//go:build system || soak

package behaviour

import (
	"slices"
	"testing"
)

// plantedFaults imitate a release that ignores an option or changes a default, by giving one side other options.
var plantedFaults = []struct {
	name, scenario string
	options        Options
	shows          difference
}{
	{"a failed run isn't retried", "error/defaults", Options{MaxAttempts: 1},
		difference{"outcome of flaky", "succeeded", "failed"}},
	{"a job starts too often", "error/one-attempt", Options{},
		difference{"starts of flaky", "1", "2"}},
	{"the jobs of one key overlap", "slow-run/order", Options{Keyed: true},
		difference{"runs at once, in each process", "2", "3"}},
}

// prove checks that the comparison notices these faults. Two sides that record nothing would always agree.
func prove(t *testing.T, old, current build) {
	all := scenariosOf("sqlite")
	var faults subtests
	defer faults.Wait()
	for _, fault := range plantedFaults {
		faults.run(t, fault.name, func(t *testing.T) {
			i := slices.IndexFunc(all, func(c scenario) bool { return c.name == fault.scenario })
			if i < 0 {
				t.Fatalf("there is no scenario %s: restore it, or name the one that replaces it", fault.scenario)
			}
			faulty := all[i]
			faulty.troubled = fault.options
			servers := serversOf(t, "sqlite")
			found := differences(play(t, all[i], servers, old.path), play(t, faulty, servers, current.path))
			if !slices.Contains(found, fault.shows) {
				t.Errorf("%s doesn't find the fault: got the differences %q, want %q among them", fault.scenario, found, fault.shows)
			}
		})
	}
}
