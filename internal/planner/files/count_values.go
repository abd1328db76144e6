package files

import (
	"cmp"
	"errors"
	"math"
	"regexp"
	"strings"
	"time"
)

const countDigits = `^([-+]?[\d.,' \x{a0}\x{202f}]*\d(?:[eE][-+]?\d+)?) ?`

// formattedCount matches a number with the scale and the unit that Grafana adds, as in "1.20 K" or "1.2K ops/s". In any
// otherRate, we can't tell whether the first letter is a scale: it is one in mp/s, but not in keys/s.
var (
	formattedCount = regexp.MustCompile(countDigits + `(K|k|Mil|M|Bil)? ?(?:(?i:ops?|reqs?|c|p|rd|wr|io|evt|rec|rows|e?mails|orders|webhooks|notifications|payments|` + things +
		`)?/(s|sec|m|min|h)|(?:o|c|r|w|m|e|req|io)p([sm])|` + things + `)?$`)
	otherRate = regexp.MustCompile(countDigits + `(?:(K|k|Mil|M|Bil) )?(\p{Lu}?\p{Ll}+/(?:s|sec|m|min|h))$`)
)

var scales = map[string]float64{"": 1, "K": 1e3, "k": 1e3, "M": 1e6, "Mil": 1e6, "Bil": 1e9}

// splitCount returns the parts of a count. The unit of a rate is one such as "/s" if it is known to count jobs, and
// otherwise as it is written.
func splitCount(text string) (digits string, scale float64, unit string) {
	if parts := formattedCount.FindStringSubmatch(text); parts != nil {
		return parts[1], scales[parts[2]], strings.TrimSuffix("/"+parts[3]+parts[4], "/")
	}
	if parts := otherRate.FindStringSubmatch(text); parts != nil {
		return parts[1], scales[parts[2]], parts[3]
	}
	return text, 1, ""
}

func isCount(text string) bool {
	digits, _, _ := splitCount(text)
	return isNumber(digits)
}

// shownRate returns the time in a unit such as req/s, if the values have one.
func (c *column) shownRate() time.Duration {
	for _, text := range c.sample[:min(len(c.sample), 25)] {
		if _, _, unit := splitCount(text); unit != "" {
			return namedRate(unit)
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
	digits, scale, unit := text, 1.0, ""
	if strings.Trim(text, "0123456789.") != "" {
		digits, scale, unit = splitCount(text)
	}
	if c.rateUnit = cmp.Or(c.rateUnit, unit); unit != "" && unit != c.rateUnit {
		return 0, false, errors.New("its unit differs from that of earlier rows: export the numbers without formatting")
	}
	if n, err = c.number(digits); err == nil && n*scale > math.MaxInt64 {
		err = errors.New("it is too large")
	}
	return n * scale, scale > 1, err
}
