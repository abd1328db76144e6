// Package export reads the arrival times and run times of jobs from a table, as databases and spreadsheets write it.
//
// The first rows decide the separator, the header, the columns and their units, and the rest is read in one pass. If
// something can be read in two ways, the error names the flag that settles it.
package export

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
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

// Format has the flags that settle what a file leaves open. Each may be empty.
type Format struct {
	TimeColumn, RunColumn string // a name, or a number from 1
	TimeUnit, RunUnit     string // of plain numbers
	DateOrder             string // dmy or mdy
	Decimal               string // point or comma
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
	}
	return nil
}

// Jobs is the content of a file, oldest first.
type Jobs struct {
	Start time.Time       // of the first job; zero if the file has no dates
	Due   []time.Duration // after the first job
	Runs  []time.Duration // nil if the file has none
	Notes []string        // sentences on how the file was read
}

// Read reads a file with at least one job. Its errors begin with the name.
func Read(in io.Reader, name string, format Format) (*Jobs, error) {
	r := reader{Format: format, name: name}
	var failure error // it has its own line, which can be an earlier one
	err := textfile.RawLines(in, name, maxRow, func(number int, text []byte) error {
		failure = r.addLine(line{number, string(text)})
		return failure
	})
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
	case r.unsettled != nil:
		return nil, r.unsettled
	}
	return r.result(), nil
}

type reader struct {
	Format
	*layout
	name    string
	sample  []line
	sampled int // bytes

	first   time.Time
	due     []time.Duration
	runs    []time.Duration // empty without such a column, which halves the memory
	skipped int             // rows without a time

	// Until some date shows whether the day or the month comes first, due assumes the day.
	ifMonthFirst []time.Duration
	unsettled    error
}

// job counts from reader.first. Its run is negative if it is unknown.
type job struct{ due, run time.Duration }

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
	if !complete || row.line < r.firstLine || slices.Equal(row.cells, r.header) || row.isTotal() {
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

func (r *reader) addRow(row row) (err error) {
	text, j := row.cell(r.time.index), job{run: -1}
	switch {
	case len(r.due) == MaxRows:
		return fmt.Errorf("a file can have at most %s deliveries: use a part of it", words.Grouped(MaxRows))
	case len(row.cells) > r.width && filled(row.cells[r.width:]) > 0:
		return fmt.Errorf("the row has %d columns instead of %d: put quotes around values that contain the separator",
			len(row.cells), r.width)
	case isNull(text):
		r.skipped++
		return nil
	}
	at, other, err := r.timeOf(text)
	if err != nil {
		return fmt.Errorf("%s is not a time or a number of seconds: %w", shown(text), err)
	}
	if len(r.due) == 0 {
		r.first = at
	}
	if j.due = at.Sub(r.first); j.due.Abs() > longest {
		return fmt.Errorf("%s is more than 100 years from the first row: correct or remove one of them", shown(text))
	}
	if r.run != nil && !isNull(row.cell(r.run.index)) {
		if j.run, err = r.run.duration(row.cell(r.run.index)); err != nil {
			return fmt.Errorf("%s is not a run time: %w", shown(row.cell(r.run.index)), err)
		}
	}
	if r.unsettled == nil && !other.Equal(at) {
		r.unsettled = r.inLine(row.line, fmt.Errorf("the order of day and month in %s is not clear: "+
			"pass --date-order dmy or --date-order mdy", shown(text)))
	}
	if r.unsettled != nil {
		r.ifMonthFirst = append(r.ifMonthFirst, other.Sub(r.first))
	}
	r.due = appendDoubling(r.due, j.due)
	if r.run != nil {
		r.runs = appendDoubling(r.runs, j.run)
	}
	return nil
}

// appendDoubling allocates twice the final size in all, where append would allocate five times as much.
func appendDoubling(all []time.Duration, one time.Duration) []time.Duration {
	if len(all) == cap(all) {
		all = append(make([]time.Duration, 0, min(2*len(all)+1, MaxRows)), all...)
	}
	return append(all, one)
}

// timeOf reads a time. The two results only differ while the order of day and month is unknown.
func (r *reader) timeOf(text string) (at, ifMonthFirst time.Time, err error) {
	dmy, mdy, yearLast := yearFirst(text)
	switch {
	case !yearLast:
		at, err = r.time.moment(text)
	case r.DateOrder == dayFirst:
		at, err = r.time.moment(dmy)
	case r.DateOrder == monthFirst:
		at, err = r.time.moment(mdy)
	default:
		var otherErr error
		at, err = r.time.moment(dmy)
		if ifMonthFirst, otherErr = r.time.moment(mdy); (err == nil) == (otherErr == nil) {
			return at, ifMonthFirst, err
		}
		r.DateOrder, r.unsettled = dayFirst, nil
		if err != nil {
			r.DateOrder = monthFirst
			for i, due := range r.ifMonthFirst {
				r.due[len(r.due)-len(r.ifMonthFirst)+i] = due
			}
		}
		return r.timeOf(text)
	}
	if err != nil && yearLast {
		err = errors.New("it doesn't fit the order " + r.DateOrder + ": correct it, or pass another --date-order")
	}
	return at, at, err
}

// sortJobs gives the same result for any order of the rows. It shuffles jobs with the same time, because the waits would
// be too short if the short runs came first, and too long if they came last.
func sortJobs(jobs []job) {
	slices.SortFunc(jobs, func(a, b job) int { return cmp.Or(cmp.Compare(a.due, b.due), cmp.Compare(a.run, b.run)) })
	random, first := rand.New(rand.NewPCG(1, 1)), 0
	for i := range jobs {
		if jobs[i].due != jobs[first].due {
			first = i
		}
		other := first + random.IntN(i-first+1)
		jobs[i], jobs[other] = jobs[other], jobs[i]
	}
}

func (r *reader) result() *Jobs {
	jobs := make([]job, len(r.due))
	for i, due := range r.due {
		if jobs[i] = (job{due, -1}); r.run != nil {
			jobs[i].run = r.runs[i]
		}
	}
	sortJobs(jobs)
	all := &Jobs{Due: r.due}
	if start := r.first.Add(jobs[0].due); start.Year() >= 1990 {
		all.Start = start.UTC()
	}
	var known []time.Duration
	wholeMinutes := len(jobs) > 1
	for i, j := range jobs {
		all.Due[i] = j.due - jobs[0].due
		wholeMinutes = wholeMinutes && j.due%time.Minute == 0
		if j.run >= 0 {
			known = append(known, j.run)
		}
	}
	note := func(applies bool, text string) {
		if applies {
			all.Notes = append(all.Notes, text)
		}
	}
	note(r.width > 1, "The times are from "+r.time.title()+".")
	note(r.time.is(laterName) && !r.time.is(arrivalName),
		"If that is when the jobs ran, it hides their bursts, and you need more slots: export when they were enqueued.")
	if len(known) > 0 {
		all.Runs = r.runs
		for i, j := range jobs {
			if all.Runs[i] = j.run; j.run < 0 {
				all.Runs[i] = known[i%len(known)]
			}
		}
		note(true, "The run times are from "+r.run.title()+".")
		note(len(known) < len(jobs), words.Count(len(jobs)-len(known), "missing run time was", "missing run times were")+
			" filled in from other rows.")
	}
	note(r.skipped > 0, words.Count(r.skipped, "row without a time was", "rows without a time were")+" left out.")
	note(wholeMinutes, "All times are whole minutes apart. If the export has dropped the seconds, the waits are too long.")
	return all
}
