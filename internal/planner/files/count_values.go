package files

import (
	"cmp"
	"errors"
	"math"
	"regexp"
	"strings"
	"time"
)

// formattedCount matches a number with the scale and the unit that Grafana adds, as in "1.20 K" or "1.2K ops/s".
var formattedCount = regexp.MustCompile(`^([-+]?[\d.,' \x{a0}\x{202f}]*\d(?:[eE][-+]?\d+)?) ?(K|k|Mil|M|Bil)? ?` +
	`(?:[a-z]*/(s|sec|m|min|h)|(?:o|c|r|w|m|e|req|io)p([sm])|` + things + `)?$`)

var scales = map[string]float64{"": 1, "K": 1e3, "k": 1e3, "M": 1e6, "Mil": 1e6, "Bil": 1e9}

// splitCount returns the parts of a count. per is 0 unless it has the unit of a rate.
func splitCount(text string) (digits string, scale float64, per time.Duration) {
	parts := formattedCount.FindStringSubmatch(text)
	if parts == nil {
		return text, 1, 0
	}
	if unit := parts[3] + parts[4]; unit != "" {
		per = unitOf(unit)
	}
	return parts[1], scales[parts[2]], per
}

func isCount(text string) bool {
	digits, _, _ := splitCount(text)
	return isNumber(digits)
}

// shownRate returns the time in a unit such as req/s, if the values have one.
func (c *column) shownRate() time.Duration {
	for _, text := range c.sample[:min(len(c.sample), 25)] {
		if _, _, per := splitCount(text); per > 0 {
			return per
		}
	}
	return 0
}

func (c *column) findCountDecimal(chosen string) {
	var numbers []string
	for _, text := range c.sample {
		digits, _, _ := splitCount(text)
		numbers = append(numbers, digits)
	}
	c.decimal = cmp.Or(chosen, decimalOf(numbers))
}

// count reads a count or a rate. isRounded is set for one such as "1.2 K".
func (c *column) count(text string) (n float64, isRounded bool, err error) {
	digits, scale := text, 1.0
	if strings.Trim(text, "0123456789.") != "" {
		digits, scale, _ = splitCount(text)
	}
	if n, err = c.number(digits); err == nil && n*scale > math.MaxInt64 {
		err = errors.New("it is too large")
	}
	return n * scale, scale > 1, err
}
