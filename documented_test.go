package waybill

import (
	"testing"

	"github.com/waybill-go/waybill/internal/test/documented"
)

func TestDocumentedLimits(t *testing.T) {
	t.Parallel()
	documented.CompareLimits(t, "waybill", map[string]int64{
		"`claimed_by` of a message": maxClaimedBy,
	})
}
