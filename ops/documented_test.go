package ops

import (
	"testing"

	"github.com/waybill-go/waybill/internal/test/documented"
)

func TestDocumentedLimits(t *testing.T) {
	t.Parallel()
	documented.CompareLimits(t, "ops", map[string]int64{
		"deliveries that one dry run can select": maxParsedSet,
	})
}
