package textfile

import (
	"testing"

	"github.com/waybill-go/waybill/internal/test/documented"
)

func TestDocumentedLimits(t *testing.T) {
	t.Parallel()
	documented.CompareLimits(t, "textfile", map[string]int64{
		"certificate or key file": maxPEM,
	})
}
