package execreceiver

import (
	"testing"

	"github.com/waybill-go/waybill/internal/test/documented"
)

func TestDocumentedLimits(t *testing.T) {
	t.Parallel()
	documented.CompareLimits(t, "execreceiver", map[string]int64{
		"each output of a command": keptOutput,
	})
}
