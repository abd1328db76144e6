package files

import (
	"errors"
	"fmt"
	"time"
)

// findDateOrder returns the order of day and month if one of the column's first dates only fits one, and otherwise "".
func (c *column) findDateOrder() string {
	for _, text := range c.sample {
		dmy, mdy, _ := yearFirst(text)
		_, dayErr := parseTime(dmy)
		if _, monthErr := parseTime(mdy); dayErr == nil && monthErr != nil {
			return dayFirst
		} else if dayErr != nil && monthErr == nil {
			return monthFirst
		}
	}
	return ""
}

// moment reads a time.
func (c *column) moment(text string) (at time.Time, err error) {
	switch dmy, mdy, yearLast := yearFirst(text); {
	case !yearLast:
		if at, err = c.parseMoment(text); err != nil {
			return at, fmt.Errorf("%s is not a time or a number of seconds: %w", shown(text), err)
		}
	case c.dateOrder == dayFirst:
		at, err = c.parseMoment(dmy)
	case c.dateOrder == monthFirst:
		at, err = c.parseMoment(mdy)
	default:
		err = errors.New("the order of day and month is not clear")
	}
	if err != nil {
		return at, fmt.Errorf("read the date %s: %w: pass --date-order dmy or --date-order mdy", shown(text), err)
	}
	return at, nil
}
