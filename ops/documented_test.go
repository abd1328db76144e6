package ops

import (
	"testing"

	"github.com/waybill-go/waybill/internal/test/documented"
)

func TestDocumentedLimits(t *testing.T) {
	t.Parallel()
	documented.CompareLimits(t, "ops", map[string]int64{
		"deliveries in the set of a dry run": maxParsedSet,
	})
}
