//go:build soak

package planner

import "testing"

func TestSimulationsAgreeFor200Loads(t *testing.T) {
	t.Parallel()
	checkAgreement(t, 200, 50_000)
}
