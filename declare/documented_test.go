package declare

import (
	"testing"

	"github.com/waybill-go/waybill/internal/test/documented"
)

func TestDocumentedLimits(t *testing.T) {
	t.Parallel()
	documented.CompareLimits(t, "declare", map[string]int64{
		"receivers file":                                      maxFile,
		"fields and items of a receivers file":                maxMarks,
		"values in a receivers file, after expanding aliases": maxValues,
		"size of a receivers file, after expanding aliases":   maxExpanded,
	})
}
