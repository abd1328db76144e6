package schedule_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/waybill-go/waybill/internal/base/cronspec"
	"github.com/waybill-go/waybill/internal/feature/schedule"
)

func TestMissingZoneFilesAreNotTheCustomersMistake(t *testing.T) {
	t.Parallel()
	err := schedule.SpecError("CRON_TZ=Asia/Tokyo @daily", fmt.Errorf("time zone is unknown: %w", cronspec.ErrNoZoneFiles))
	if errors.Is(err, schedule.ErrInvalid) || !errors.Is(err, cronspec.ErrNoZoneFiles) {
		t.Errorf("%v matches the wrong error", err)
	}
}
