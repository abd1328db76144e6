package files

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/waybill-go/waybill/internal/text/parse"
)

var errOpenQuote = errors.New("a quote in this row is never closed: close or remove it")

type line struct {
	number int
	text   string
}

type row struct {
	line       int
	cells      []string
	strayQuote bool // a quote ends in the middle of a later line's cell, so it has swallowed rows
}

func (r row) cell(index int) string {
	if index >= len(r.cells) {
		return ""
	}
	return r.cells[index]
}

func anyFilled(cells []string) bool {
	return slices.ContainsFunc(cells, func(cell string) bool { return !isNull(cell) })
}

// decoration matches the lines that psql and mysql write around a table.
var decoration = regexp.MustCompile(`^(?:[-+|=: ]+|\(\d+ rows?\))$`)

var onlyNames = regexp.MustCompile(`^\D*[,;\t|]\D*$`)

// splitter turns lines into rows. encoding/csv can't limit the size of a row, and refuses spaces after a quote. Of a
// cell with several lines it only keeps the last, because no time has a line break.
type splitter struct {
	separator string
	row       row
	open      bool // the last line ended inside quotes
	size      int  // of the row so far
}

// oneColumn is a separator that no line contains.
const oneColumn = "\n"

// add returns the row that a line completes. Its cells are valid until the next call.
func (s *splitter) add(l line) (_ row, complete bool) {
	if !s.open {
		s.row, s.size = row{line: l.number, cells: s.row.cells[:0]}, 0
		if l.text == "" || (!startsWithDigit(l.text) && decoration.MatchString(l.text)) {
			return s.row, false
		}
	}
	s.size += len(l.text) + 1
	for rest, more := l.text, true; more; {
		var quoted, plain string
		continues := s.open
		if !s.open {
			rest, s.open = strings.CutPrefix(strings.TrimLeft(rest, " "), `"`)
		}
		if s.open {
			end := closingQuote(rest)
			if end < 0 {
				return s.row, false
			}
			quoted, rest, s.open = strings.ReplaceAll(rest[:end], `""`, `"`), rest[end+1:], false
		}
		plain, rest, more = strings.Cut(rest, s.separator)
		if continues && strings.TrimSpace(plain) != "" {
			s.row.strayQuote, quoted = true, ""
		}
		if len(s.row.cells) < mostColumns {
			s.row.cells = append(s.row.cells, strings.Trim(parse.Trim(quoted+plain), "'"))
		}
	}
	return s.row, anyFilled(s.row.cells)
}

const mostColumns = 2000

func closingQuote(text string) int {
	for i := 0; i < len(text); i++ {
		if text[i] == '"' {
			if !strings.HasPrefix(text[i+1:], `"`) {
				return i
			}
			i++
		}
	}
	return -1
}

// table is the first rows of a file, as one separator splits them.
type table struct {
	separator  string
	header     []string // nil if there is none
	fullLabels row      // what CloudWatch says about each series
	rows       []row
	width      int
}

// findTable tries each separator, and takes the one that gives the most regular table.
func findTable(sample []line) table {
	best, bestScore := split(sample, oneColumn), 0
	// A time can contain a comma too, as in "Mar 4, 2026". But the number at the end of "09:30:00,59" may be a count.
	isList := !slices.ContainsFunc(best.rows, func(r row) bool {
		_, err := parse.Time(r.cells[0])
		return err != nil || strings.HasSuffix(strings.TrimRight(r.cells[0], "0123456789"), ",")
	})
	for _, separator := range []string{"\t", ";", "|", ","} {
		t, score := split(sample, separator), 0
		for _, r := range t.rows {
			if len(r.cells) > 1 && hasValue(r) {
				score++
			}
		}
		if t.width < 2 || 2*score <= len(t.rows) || (isList && t.header == nil) {
			continue
		}
		if slices.ContainsFunc(t.rows[0].cells, func(cell string) bool { return isEpoch(cell) || isDate(cell) }) {
			score += len(sample) + 1
		}
		if t.header != nil {
			score += len(sample)
		}
		if score > bestScore {
			best, bestScore = t, score
		}
	}
	return best
}

// split takes the row above the first row of data as the header. Anything before that is a title.
func split(sample []line, separator string) table {
	t, s := table{separator: separator}, splitter{separator: separator}
	for _, l := range sample {
		if r, complete := s.add(l); complete {
			t.rows = append(t.rows, row{line: r.line, cells: slices.Clone(r.cells)})
		}
	}
	if len(t.rows) == 0 {
		return t
	}
	t.width = len(t.rows[len(t.rows)/2].cells)
	if first := firstOfData(t.rows, t.width); first > 0 {
		if i := slices.IndexFunc(t.rows[:first], func(r row) bool { return r.cells[0] == "Full label" }); i >= 0 {
			t.fullLabels = t.rows[i]
		}
		t.header, t.rows = t.rows[first-1].cells, t.rows[first:]
		t.width = len(t.header)
	}
	return t
}

// firstOfData returns the index of the first row with a time where the later rows have theirs, or -1. A name can look like
// a value, as 50% and 404 do, so other columns don't count. A table without dates goes by its first column of numbers.
func firstOfData(rows []row, width int) int {
	columns := make([]*column, width)
	for i := range columns {
		columns[i] = &column{index: i}
		columns[i].takeSample(rows[len(rows)/2:])
	}
	kind := func(text string) bool { return isEpoch(text) || isDate(text) || clockTime.MatchString(text) }
	found := where(columns, func(c *column) bool { return c.has(kind) })
	if len(found) == 0 {
		found, kind = where(columns, func(c *column) bool { return c.has(isNumber) }), isNumber
		found = found[:min(1, len(found))]
	}
	return slices.IndexFunc(rows, func(r row) bool {
		return slices.ContainsFunc(found, func(c *column) bool { return kind(c.text(r)) })
	})
}

func hasValue(r row) bool { return slices.ContainsFunc(r.cells, isValue) }
