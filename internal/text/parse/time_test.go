package parse_test

import (
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/text/parse"
)

func TestUntilRefusesATimeOfDayThatIsStillToCome(t *testing.T) {
	t.Parallel()
	now := time.Date(2027, 1, 9, 21, 46, 0, 0, time.UTC)
	for text, isRefused := range map[string]bool{"21:47": true, "21:45": false, "2d": false, "2d ago": false, "2027-01-09 21:47": false} {
		if _, err := parse.Until(text, now); (err != nil) != isRefused {
			t.Errorf("%s: %v", text, err)
		}
	}
}
