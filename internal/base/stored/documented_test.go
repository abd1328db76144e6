package stored_test

import (
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/test/documented"
)

func TestDocumentedLimits(t *testing.T) {
	t.Parallel()
	documented.CompareLimits(t, "stored", map[string]int64{
		"stored error": int64(len(stored.CleanText(strings.Repeat("a", 1<<16)))),
	})
}
