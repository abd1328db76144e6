// Package files reads the arrival times and run times of jobs from a table, as databases, spreadsheets and monitoring
// systems write it. A row is either one job, or says how many jobs arrived in an interval.
//
// The first rows decide the separator, the header, the columns and their units, and the rest is read in one pass. If
// something can be read in two ways, the error names the flag that settles it.
//
//   - A value that is neither readable nor blank, such as a negative run time, is refused with its line.
//   - Several series are added up if a column names them, or if their headers only differ in Prometheus labels.
//   - A name such as "enqueued" fits a rate as well as a count. It is taken as a count, and the answer says so in its
//     first line until the user passes --count-unit.
//   - Times that are whole minutes are spread over their minute, and so are whole seconds with five or more jobs each.
//     But whole minutes stay as they are if they are always several minutes apart. So do times such as 09:30:00, if
//     their column has a name such as scheduled_at, or if the times at which the jobs finished do have seconds.
//   - Rows can be in any order, and the header is optional. Titles above it are skipped.
//   - A job without a run time borrows that of another job.
//   - An interval without a value has no jobs, except in a running total, where the next value includes them.
//   - If the counts add up to more than [MaxRows], "bridge size" replays the busiest period job by job, and the rest
//     by its counts. "bridge simulate" refuses such a file.
package files

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/text/textfile"
	"github.com/waybill-go/waybill/internal/text/words"
)

// MaxRows is the largest number of jobs in a file.
const MaxRows = 2_000_000

const (
	maxRow      = 64 << 20 // bytes
	sampleLines = 500
	sampleBytes = 4 << 20
	longest     = 100 * 365 * 24 * time.Hour
)

// Jobs is the content of a file, oldest first.
type Jobs struct {
	Start time.Time       // of the first job or interval; zero if the file has no dates
	Due   []time.Duration // after Start
	Runs  []time.Duration // nil if the file has none
	Notes []string        // sentences on how the file was read

	// Interval is set if the file only has counts or rounded times. Bursts that are shorter than this can't be seen.
	Interval time.Duration

	// If the times may or may not have been rounded to multiples of Rounding, OtherDue is the reading that Due doesn't use.
	Rounding time.Duration
	OtherDue []time.Duration

	// Missing says why the file can hide a large part of the traffic. It is usually empty.
	Missing string

	// Doubts has the other guesses that could change the answer, each with the flag that settles it.
	Doubts []string

	// If the counts add up to more than MaxRows, Due only has the jobs of the busiest Period, and Minutes has the number
	// of jobs in each minute of the whole file.
	Period  Period
	Minutes []float64
}

// Period is a part of a file, counted from Jobs.Start.
type Period struct{ From, To time.Duration }

func (j *Jobs) note(applies bool, format string, values ...any) {
	if applies {
		j.Notes = append(j.Notes, fmt.Sprintf(format, values...))
	}
}

func (j *Jobs) doubt(applies bool, format string, values ...any) {
	if applies {
		j.Doubts = append(j.Doubts, fmt.Sprintf(format, values...))
	}
}

// Read reads a file with at least one job. Its errors begin with the name.
func Read(in io.Reader, name string, format Format) (*Jobs, error) {
	r := reader{Format: format, name: name, series: seriesSet{byKey: map[seriesKey]*series{}}}
	var failure error // it has its own line, which can be an earlier one
	err := textfile.RawLines(in, name, maxRow, func(number int, text []byte) error {
		if r.json != nil || (r.sample == nil && startsJSON(text)) {
			failure = r.addJSON(text)
		} else {
			failure = r.addLine(line{number, string(text)})
		}
		return failure
	})
	if err == nil && r.json != nil {
		err = r.readJSON()
	}
	if err == nil && r.layout == nil && len(r.sample) > 0 {
		err = r.begin()
	}
	switch {
	case err != nil:
		return nil, cmp.Or(failure, err)
	case r.layout != nil && r.splitter.open:
		return nil, r.inLine(r.splitter.row.line, errOpenQuote)
	case len(r.due) == 0:
		return nil, fmt.Errorf("%s is empty: export one row for each job, with its time and its run time", name)
	}
	return r.result()
}

type reader struct {
	Format
	*layout
	name    string
	sample  []line
	sampled int    // bytes
	json    []byte // the whole file, if it isn't a table

	first  time.Time
	due    []time.Duration
	runs   []time.Duration // empty without such a column, which halves the memory
	series seriesSet       // empty unless the rows have counts
	grid   *grid           // of all rows, once a series has needed it

	skipped int           // rows without a time
	skew    time.Duration // the most by which a run has ended before it began
}

func (r *reader) inLine(number int, err error) error {
	return &textfile.Error{Name: r.name, Line: number, Err: err}
}

func (r *reader) addLine(l line) error {
	if r.layout == nil {
		if strings.TrimSpace(l.text) != "" {
			r.sample, r.sampled = append(r.sample, l), r.sampled+len(l.text)
		}
		if len(r.sample) < sampleLines && r.sampled < sampleBytes {
			return nil
		}
		return r.begin()
	}
	row, complete := r.splitter.add(l)
	if r.splitter.size > maxRow || row.strayQuote {
		return r.inLine(row.line, errOpenQuote)
	}
	if !complete || row.line < r.firstLine || slices.Equal(row.cells, r.header) {
		return nil
	}
	if err := r.addRow(row); err != nil {
		return r.inLine(row.line, err)
	}
	return nil
}

// begin finds the layout, and reads the lines that it took to do so.
func (r *reader) begin() (err error) {
	if r.layout, err = findLayout(r.sample, r.Format); err != nil {
		return fmt.Errorf("%s: %w", r.name, err)
	}
	if len(r.sample) == 1 && onlyNames.MatchString(r.sample[0].text) {
		return nil // a header without rows
	}
	for _, l := range r.sample {
		if err := r.addLine(l); err != nil {
			return err
		}
	}
	return nil
}

func (r *reader) result() (all *Jobs, err error) {
	all = &Jobs{}
	all.note(r.width > 1 && r.json == nil, "The times are from %s.", r.time.title())
	if r.created != nil {
		all.note(true, "Where %s is later, it is used instead.", r.created.title())
	}
	var first time.Duration
	if r.counts != nil {
		first, err = r.spreadCounts(all)
	} else {
		first, err = r.listJobs(all), r.contradiction()
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", r.name, err)
	}
	if start := r.first.Add(first); start.Year() >= 1990 {
		all.Start = start.UTC()
	}
	all.note(r.skipped > 0, "%s left out.", words.Count(r.skipped, "row without a time was", "rows without a time were"))
	return all, nil
}
