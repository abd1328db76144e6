package cli

import (
	"fmt"
	"regexp"
	"time"

	"github.com/waybill-go/waybill/internal/parse"
)

var onlyM = regexp.MustCompile(`^\+?[\d.]+\s*m$`)

// warnOfMinutes warns of a time such as 6m before events are deleted, because it can be meant as months.
func (a *app) warnOfMinutes(setting, text string, keep time.Duration) {
	if text = parse.Trim(text); onlyM.MatchString(text) {
		a.log.Warn("m means minutes, not months: older events are deleted", "setting", setting, "value", text,
			"for_months_write", fmt.Sprintf("%.0fd", 30*keep.Minutes()), "for_minutes_write", fmt.Sprintf("%gmin", keep.Minutes()))
	}
}
