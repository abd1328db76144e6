package schedule_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/waybill-go/waybill/internal/base/cronspec"
	"github.com/waybill-go/waybill/internal/feature/schedule"
	"github.com/waybill-go/waybill/internal/test/logtest"
)

func TestMissingZoneFilesAreNotTheCustomersMistake(t *testing.T) {
	t.Parallel()
	err := schedule.SpecError("CRON_TZ=Asia/Tokyo @daily", fmt.Errorf("time zone is unknown: %w", cronspec.ErrNoZoneFiles))
	if errors.Is(err, schedule.ErrInvalid) || !errors.Is(err, cronspec.ErrNoZoneFiles) {
		t.Errorf("%v matches the wrong error", err)
	}
}

func TestKeysWarnOnceForEachExpression(t *testing.T) {
	t.Parallel()
	logger, log := logtest.New()
	warned := schedule.WarnedSpecs{}
	for step := range 500 {
		spec, err := cronspec.Parse(fmt.Sprintf("*/%d * * * *", step+1))
		if err != nil {
			t.Fatal(err)
		}
		warned.WarnOnce(logger, "acme", spec)
		warned.WarnOnce(logger, "globex", spec)
	}
	log.Want(t, 1, "key=acme", `spec="*/90 * * * *"`, "@every 90m")
	log.Want(t, 100, "level=WARN")
}
