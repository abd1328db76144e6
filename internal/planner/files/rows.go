package files

import (
	"errors"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/text/parse"
)

var errOpenQuote = errors.New("a quote in this row is never closed: close or remove it")

type line struct {
	number int
	text   string
}

type row struct {
	line  int
	cells []string

	strayQuote   bool // a quote ends in the middle of a later line's cell, so it has swallowed rows
	mayBeComment bool // it starts with #, like a chat channel's name, but has values too
}

func (r row) cell(index int) string {
	if index >= len(r.cells) {
		return ""
	}
	return r.cells[index]
}

// isTotal reports whether the row is the sum below a spreadsheet.
func (r row) isTotal() bool {
	return strings.EqualFold(r.cells[0], "total") && !slices.ContainsFunc(r.cells, isDate)
}

func filled(cells []string) (n int) {
	for _, cell := range cells {
		if !isNull(cell) {
			n++
		}
	}
	return n
}

// decoration matches the lines that tools write around a table: rules, counts, comments and Excel's "sep=;".
var decoration = regexp.MustCompile(`^(?:[-+|=: ]+|\(\d+ rows?\)|#[^,;\t|\d].*|"?sep=."?|\x60{3}\w*|\x1a)$`)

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
			if s.row.mayBeComment = s.hasValuesAfterHash(l.text); !s.row.mayBeComment {
				return s.row, false
			}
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
	return s.row, filled(s.row.cells) > 0
}

func (s *splitter) hasValuesAfterHash(text string) bool {
	if !strings.HasPrefix(text, "#") || strings.HasPrefix(text, "# ") || strings.Count(text, `"`)%2 != 0 {
		return false
	}
	cells := strings.SplitN(text, s.separator, mostColumns)
	return slices.ContainsFunc(cells[1:], func(cell string) bool { return isValue(strings.Trim(cell, `"' `)) })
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
func findTable(sample []line, f Format) table {
	best, bestScore := split(sample, oneColumn), 0
	// A time can contain a comma too, as in "Mar 4, 2026" or "09:30:00,5".
	isList := f.RunColumn+f.RunUnit == "" && len(best.rows) > 0 && !slices.ContainsFunc(best.rows, func(r row) bool {
		_, err := parse.Time(r.cells[0])
		return err != nil
	}) && !isChartBeforeComma(best.rows)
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

// isChartBeforeComma reports whether rows such as "2026-03-04 09:30:00,59" have whole intervals before their last comma.
// What follows it is then a count, not a fraction of a second.
func isChartBeforeComma(rows []row) bool {
	var times []time.Duration
	for _, r := range rows {
		if at, err := parse.Time(r.cells[0][:max(0, strings.LastIndex(r.cells[0], ","))]); err == nil {
			times = append(times, at.Sub(time.Unix(0, 0)))
		}
	}
	slices.Sort(times)
	g := gridOf(times)
	return g.isOfChart() && g.divisor >= shortestScrape
}

func split(sample []line, separator string) table {
	t, s := table{separator: separator}, splitter{separator: separator}
	for _, l := range sample {
		if r, complete := s.add(l); complete && !r.isTotal() {
			t.rows = append(t.rows, row{line: r.line, cells: slices.Clone(r.cells), mayBeComment: r.mayBeComment})
		}
	}
	if len(t.rows) > 0 {
		usual := len(t.rows[len(t.rows)/2].cells)
		t.rows = slices.DeleteFunc(t.rows, func(r row) bool { return r.mayBeComment && len(r.cells) != usual })
	}
	// The header is a row of names right above a row with values. Titles can come before it.
	const mostTitles = 20
	for i := 0; i < min(mostTitles, len(t.rows)-1); i++ {
		names, next := t.rows[i], t.rows[i+1]
		isWide := 2*filled(names.cells) >= filled(t.rows[len(t.rows)-1].cells)
		differs := differsFrom(names, t.rows[i+1:])
		if isWide && !differs && isValue(names.cells[0]) {
			break
		}
		if next.cells[0] == "Full label" {
			t.fullLabels = next
			i++
			continue
		}
		// A chart's series can be named after an address or a status code.
		isChart := slices.Contains([]string{grafanaTime, cloudWatchTime}, names.cells[0]) && isValue(next.cells[0])
		// A first row of data can have a word among its numbers, such as "timeout", and then looks like a header below a title.
		isTitle := differsFrom(next, t.rows[i+2:]) && (!isNumber(next.cells[0]) || filled(names.cells) != len(next.cells))
		if isWide && (isChart || differs || !hasValue(names)) && hasValue(next) && !isTitle {
			t.header, t.width = names.cells, len(names.cells)
			t.rows = slices.DeleteFunc(t.rows[i+1:], func(r row) bool { return slices.Equal(r.cells, t.header) })
			return t
		}
	}
	if len(t.rows) > 0 {
		t.width = len(t.rows[len(t.rows)/2].cells)
		t.header = t.commentedHeader(sample)
	}
	return t
}

// differsFrom reports whether a row names the columns of the rows below it. A name can look like a value, as 50%, 404 and
// 2xx do, so we compare it with its column instead. A header has something else above the times, or, if the table has no
// dates, a word above numbers.
func differsFrom(names row, below []row) bool {
	var aboveTimes, aboveNumbers bool
	isTime := func(text string) bool { return isEpoch(text) || isDate(text) || clockTime.MatchString(text) }
	for i, name := range names.cells {
		c := column{index: i}
		switch c.takeSample(below[:min(len(below), 5)]); {
		case isBlank(name):
		case c.has(isTime) && isTime(name):
			return false
		case c.has(isTime):
			aboveTimes = true
		case c.has(isNumber) && !isNumber(name) && unitOf(name) == 0:
			aboveNumbers = true
		}
	}
	return aboveTimes || aboveNumbers
}

// commentedHeader returns the names in a comment right above the first row, which is how NumPy writes a header.
func (t table) commentedHeader(sample []line) []string {
	for _, l := range sample {
		if text, isComment := strings.CutPrefix(l.text, "#"); isComment && l.number == t.rows[0].line-1 {
			names, _ := (&splitter{separator: t.separator}).add(line{l.number, text})
			if t.width > 1 && len(names.cells) == t.width && (!hasValue(names) || differsFrom(names, t.rows)) {
				return names.cells
			}
		}
	}
	return nil
}

func hasValue(r row) bool { return slices.ContainsFunc(r.cells, isValue) }
