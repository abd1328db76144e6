package files

import (
	"fmt"
	"time"
)

// momentIn reads a time. The order only matters for dates that end with the year.
func (c *column) momentIn(order, text string) (at time.Time, err error) {
	dmy, mdy, yearLast := yearFirst(text)
	if !yearLast {
		at, err = c.moment(text)
	} else {
		if order == monthFirst {
			dmy, mdy = mdy, dmy
		}
		if at, err = c.moment(dmy); err != nil {
			if _, otherErr := c.moment(mdy); otherErr == nil {
				err = question("it doesn't fit the order " + order + ": correct it, or pass another --date-order")
			}
		}
	}
	if err != nil {
		return at, fmt.Errorf("%s is not a time or a number of seconds: %w", shown(text), err)
	}
	return at, nil
}

// settleDateOrder sets the order of day and month if a date only fits one, and corrects the earlier rows.
func (r *reader) settleDateOrder(text string) {
	dmy, mdy, yearLast := yearFirst(text)
	if !yearLast || r.DateOrder != "" {
		return
	}
	_, dayErr := r.time.moment(dmy)
	if _, monthErr := r.time.moment(mdy); (dayErr == nil) == (monthErr == nil) {
		return
	}
	r.DateOrder, r.unsettled = dayFirst, nil
	if dayErr != nil {
		r.DateOrder = monthFirst
		copy(r.due[len(r.due)-len(r.ifMonthFirst):], r.ifMonthFirst)
	}
}

// keepOtherOrder remembers when a row is due if the month comes first, for as long as that is possible.
func (r *reader) keepOtherOrder(row row, at time.Time) {
	if r.DateOrder != "" {
		return
	}
	text, other := r.time.text(row), at
	if r.created != nil && isBlank(text) {
		text = r.created.text(row)
	}
	if _, _, yearLast := yearFirst(text); yearLast {
		other, _ = r.dueOf(row, monthFirst) // it fits, or the order would be settled
	}
	if r.unsettled == nil && !other.Equal(at) {
		r.unsettled = r.inLine(row.line, fmt.Errorf("the order of day and month in %s is not clear: "+
			"pass --date-order dmy or --date-order mdy", shown(text)))
	}
	if r.unsettled != nil {
		r.ifMonthFirst = append(r.ifMonthFirst, other.Sub(r.first))
	}
}
