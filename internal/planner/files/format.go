package files

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/text/parse"
)

// The values of Format.DateOrder, Format.Decimal and Format.CountUnit.
const (
	dayFirst, monthFirst           = "dmy", "mdy"
	point, comma                   = "point", "comma"
	perRow, runningTotal, noCounts = "row", "total", "none"
)

// Format has the flags that settle what a file leaves open. Each may be empty.
type Format struct {
	TimeColumn, RunColumn string // a name, or a number from 1
	TimeUnit, RunUnit     string // of plain numbers
	DateOrder             string // dmy or mdy
	Decimal               string // point or comma
	CountColumn           string // like TimeColumn, or several with commas between them
	CountUnit             string // row, total, none, or the time that a rate is for
	Interval              string // that a row's time stands for; 0 if the times are exact
	WithoutRuns           bool   // the caller has its own run times
}

// Check refuses values that no file can have.
func (f Format) Check() error {
	switch {
	case f.TimeUnit != "" && unitOf(f.TimeUnit) == 0:
		return fmt.Errorf("--time-unit %s: use ns, us, ms, s, min, h or d", f.TimeUnit)
	case f.RunUnit != "" && unitOf(f.RunUnit) == 0:
		return fmt.Errorf("--run-unit %s: use ns, us, ms, s, min or h, or a time such as 30ms", f.RunUnit)
	case !slices.Contains([]string{"", dayFirst, monthFirst}, f.DateOrder):
		return fmt.Errorf("--date-order %s: use dmy or mdy", f.DateOrder)
	case !slices.Contains([]string{"", point, comma}, f.Decimal):
		return fmt.Errorf("--decimal %s: use point or comma", f.Decimal)
	case !slices.Contains([]string{"", perRow, runningTotal, noCounts}, f.CountUnit) && unitOf(f.CountUnit) == 0:
		return fmt.Errorf("--count-unit %s: use row, total or none, or s, min or a time such as 5m for a rate", f.CountUnit)
	case f.CountUnit == noCounts && f.CountColumn != "":
		return errors.New("--count-unit none and --count-column can't be combined: remove one")
	}
	if interval, err := parse.Duration(cmp.Or(f.Interval, "0")); err != nil || interval < 0 || interval > longest/100 {
		return fmt.Errorf("--interval %s: use a time such as 5m, or 0 if the times are exact", f.Interval)
	}
	return nil
}

// interval returns the value of --interval, or what the file suggests if that flag is missing.
func (f Format) interval(suggested time.Duration) time.Duration {
	if given, err := parse.Duration(f.Interval); err == nil {
		return given
	}
	return suggested
}
