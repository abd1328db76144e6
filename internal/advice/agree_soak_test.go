//go:build soak

package advice

import "testing"

func TestSimulationsAgreeFor200Loads(t *testing.T) {
	t.Parallel()
	checkAgreement(t, 200, 50_000)
}
