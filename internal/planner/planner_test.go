package planner

import (
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill/sizing"
)

func TestALaneAtItsLimitNeedsNoWorkers(t *testing.T) {
	t.Parallel()
	load := sizing.NewLoad(1000)
	load.Workers, load.Run, load.Lease = 2, time.Second, time.Minute
	for _, atLimit := range []bool{false, true} {
		report, err := fromAverages(Question{Load: load, Live: &Lane{AtLimit: atLimit}})
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(report.Sentence(), "slots") == atLimit {
			t.Errorf("at its limit: %t; the advice is: %s", atLimit, report.Sentence())
		}
	}
}
