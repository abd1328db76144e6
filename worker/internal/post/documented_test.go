package post

import (
	"testing"

	"github.com/waybill-go/waybill/internal/test/documented"
)

func TestDocumentedLimits(t *testing.T) {
	t.Parallel()
	documented.CompareLimits(t, "httpreceiver", map[string]int64{
		"headers of an HTTP response": new(transport).latest().MaxResponseHeaderBytes,
		"body of an HTTP response":    maxBody,
		"`Retry-After`":               int64(longest),
	})
}
