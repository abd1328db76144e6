package executor

import (
	"testing"

	"github.com/waybill-go/waybill/internal/test/documented"
)

func TestDocumentedLimits(t *testing.T) {
	t.Parallel()
	documented.CompareLimits(t, "worker", map[string]int64{
		"stored answer": maxAnswer,
	})
}
