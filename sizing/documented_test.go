package sizing

import (
	"testing"

	"github.com/waybill-go/waybill/internal/test/documented"
)

func TestDocumentedLimits(t *testing.T) {
	t.Parallel()
	defaults, err := Scenario("steady")
	if err != nil {
		t.Fatal(err)
	}
	documented.CompareLimits(t, "sizing", map[string]int64{
		"rows of `simulate`":           mostRows,
		"steps of `simulate`":          int64(defaults.MaxEvents),
		"workers of `simulate`":        mostSimulated,
		"relays of `simulate`":         mostRelays,
		"lease that `size` calculates": int64(longest),
	})
}
