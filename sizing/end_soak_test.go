//go:build soak

package sizing

import "testing"

func TestAdvisedSlotsEndInTimeFor200Loads(t *testing.T) {
	t.Parallel()
	checkPlans(t, 200, 100_000, 60)
}
