package files

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/waybill-go/waybill/internal/text/words"
)

func (r *reader) addRow(row row) error {
	switch {
	case len(r.due) == MaxRows:
		return fmt.Errorf("a file can have at most %s deliveries: use a part of it", words.Grouped(MaxRows))
	case len(row.cells) > r.width && anyFilled(row.cells[r.width:]):
		return fmt.Errorf("the row has %d columns instead of %d: put quotes around values that contain the separator",
			len(row.cells), r.width)
	}
	at, err := r.dueOf(row)
	switch {
	case errors.Is(err, errNoTime):
		r.skipped++
		return nil
	case err != nil:
		return err
	case len(r.due) == 0:
		r.first = at
	}
	if at.Sub(r.first).Abs() > longest {
		return fmt.Errorf("%s is more than 100 years from the first row: correct or remove one of them", shown(r.time.text(row)))
	}
	r.due = appendDoubling(r.due, at.Sub(r.first))
	if r.run != nil {
		run, err := r.runOf(row, r.timing)
		if err != nil {
			return err
		}
		r.runs = appendDoubling(r.runs, run)
		r.checkRun(row, run)
	}
	return r.addCounts(row)
}

// appendDoubling allocates twice the final size in all, where append would allocate five times as much.
func appendDoubling(all []time.Duration, one time.Duration) []time.Duration {
	if len(all) == cap(all) {
		all = append(make([]time.Duration, 0, min(2*len(all)+1, MaxRows)), all...)
	}
	return append(all, one)
}

var errNoTime = errors.New("the row has no time")

func (r *reader) dueOf(row row) (time.Time, error) {
	text := r.time.text(row)
	if r.created == nil || isBlank(r.created.text(row)) {
		if isNull(text) {
			return time.Time{}, errNoTime
		}
		return r.time.moment(text)
	}
	created, err := r.created.moment(r.created.text(row))
	if err != nil || isBlank(text) {
		return created, err
	}
	scheduled, err := r.time.moment(text)
	if scheduled.Before(created) {
		return created, err
	}
	return scheduled, err
}

// runOf returns a negative time if the row doesn't have one, as for a job that hasn't finished.
func (r *reader) runOf(row row, t timing) (time.Duration, error) {
	text := t.run.text(row)
	switch {
	case isBlank(text) || (t.started != nil && isBlank(t.started.text(row))):
		return -1, nil
	case t.started == nil:
		run, err := t.run.duration(text)
		if err != nil {
			return 0, fmt.Errorf("%s is not a run time: %w, or pass --run", shown(text), err)
		}
		return run, nil
	}
	return r.timeBetween(row, t)
}

func (r *reader) timeBetween(row row, t timing) (time.Duration, error) {
	const mostSkew = 5 * time.Second // the start can be from the database's clock, and the end from a worker's
	start, startErr := t.started.moment(t.started.text(row))
	end, endErr := t.run.moment(t.run.text(row))
	run := end.Sub(start)
	if t.run.date != nil && t.run.date == t.started.date && run < -12*time.Hour { // it ended on the next day
		run += 24 * time.Hour
	}
	switch {
	case startErr != nil || endErr != nil:
		return 0, cmp.Or(startErr, endErr)
	case run < -mostSkew || run > longest/100:
		return 0, fmt.Errorf("a run can't last from %s to %s: correct the row, or pass --run", shown(t.started.text(row)), shown(t.run.text(row)))
	}
	r.skew = max(r.skew, -run)
	return max(0, run), nil
}
