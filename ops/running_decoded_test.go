package ops_test

import (
	"testing"

	"github.com/waybill-go/waybill/ops"
)

func TestADecodedReportHasNothingRunning(t *testing.T) {
	t.Parallel()
	var decoded ops.Report
	if _, err := decoded.Running(t.Context()); err != nil || len(decoded.Limits("mail")) > 0 {
		t.Errorf("got %v, and the limits %v", err, decoded.Limits("mail"))
	}
}
