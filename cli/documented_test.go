package cli

import (
	"testing"

	"github.com/waybill-go/waybill/internal/planner/files"
	page "github.com/waybill-go/waybill/internal/test/documented"
)

func TestDocumentedLimits(t *testing.T) {
	t.Parallel()
	page.CompareLimits(t, "cli", map[string]int64{
		"line of a file":   maxLine,
		"`fire --max-mib`": maxEventMiB,
		"log lines buffered while the output is blocked": maxLogQueue,
		"events of `demo --file`":                        maxDemoEvents,
		"size of `demo --file`":                          maxDemoBytes,
		"lines of `--arrivals-from`":                     files.MaxRows,
	})
}
