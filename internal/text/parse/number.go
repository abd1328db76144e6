package parse

import (
	"errors"
	"math/big"
	"regexp"
	"strconv"
	"strings"
)

var (
	decimal      = regexp.MustCompile(`^[-+]?(\d+\.?\d*|\.\d+)([eE][-+]?\d{1,3})?$`)
	grouped      = regexp.MustCompile(`^[-+]?[1-9]\d{0,2}((,\d{3})+|( \d{3})+|(_\d{3})+)(\.\d+)?$`)
	pointGrouped = regexp.MustCompile(`^[-+]?[1-9]\d{0,2}(\.\d{3})+$`)
	decimalComma = regexp.MustCompile(`\d,\d`)
	ungroup      = strings.NewReplacer(",", "", " ", "", "_", "")

	errComma    = errors.New("write a decimal point instead of the comma, as in 1.5")
	errTooLarge = errors.New("the number is too large: write at most 18 digits")
)

// digits returns a decimal number without the separators of its thousands.
func digits(text string) (string, bool) {
	text = words(text)
	if grouped.MatchString(text) {
		return ungroup.Replace(text), true
	}
	return text, decimal.MatchString(text)
}

// Int64 reads a whole number such as 10000, 10,000 or 1e4.
func Int64(text string) (int64, error) {
	if pointGrouped.MatchString(words(text)) {
		return 0, errors.New("the point can mean thousands or a fraction: write only digits")
	}
	text, ok := digits(text)
	n := new(big.Rat)
	if ok {
		_, ok = n.SetString(text)
	}
	switch {
	case !ok || !n.IsInt():
		return 0, errors.New("write a whole number, like 20 or 10,000")
	case !n.Num().IsInt64():
		return 0, errTooLarge
	}
	return n.Num().Int64(), nil
}

// Int is Int64 for an int.
func Int(text string) (int, error) {
	n, err := Int64(text)
	if int64(int(n)) != n { // on a platform with 32 bits
		return 0, errors.New("the number is too large: write at most 2,147,483,647")
	}
	return int(n), err
}

// ID reads the id of a row. It has only digits, because 1,234 can be two ids and 1e3 a name.
func ID(text string) (int64, error) {
	id, err := strconv.ParseInt(words(text), 10, 64)
	if err != nil {
		return 0, errors.New("write an id with digits only, like 4711")
	}
	return id, nil
}

// Float reads a finite number such as 0.5 or 1,200.5.
func Float(text string) (float64, error) {
	text, ok := digits(text)
	n, err := strconv.ParseFloat(text, 64)
	switch {
	case !ok && decimalComma.MatchString(text):
		return 0, errComma
	case !ok:
		return 0, errors.New("write a number, like 20 or 0.5")
	case err != nil:
		return 0, errTooLarge
	}
	return n, nil
}

// Share reads a part of a whole, as 0.99 or 99%.
func Share(text string) (float64, error) {
	text, percent := strings.CutSuffix(words(text), "%")
	n, err := Float(text)
	if err != nil || !percent {
		return n, err
	}
	return strconv.ParseFloat(strconv.FormatFloat(n, 'f', -1, 64)+"e-2", 64) // 99.9 / 100 is not 0.999
}

var per = regexp.MustCompile(`(?i)( rows| deliveries| events| messages| runs)?(/| per | an? )`)

// Rate reads 20/s, 100 per minute or 5/10s, and returns the number per second. A number alone is per second.
func Rate(text string) (float64, error) {
	const most = 1e9
	count, unit := words(text), "s"
	if parts := per.Split(count, 2); len(parts) == 2 && parts[1] != "" {
		count, unit = parts[0], Trim(parts[1])
	}
	n, err := Float(strings.TrimSuffix(count, "/"))
	if units[strings.ToLower(unit)] != 0 {
		unit = "1" + unit
	}
	period, wrongUnit := PositiveDuration(unit)
	switch {
	case errors.Is(err, errComma):
		return 0, err
	case err != nil || wrongUnit != nil || n < 0:
		return 0, errors.New("write it like 20/s or 100/m")
	case n/period.Seconds() > most:
		return 0, errors.New("the rate is too large: write at most 1,000,000,000/s")
	}
	return n / period.Seconds(), nil
}

// PositiveRate is Rate for a setting where 0 has no meaning.
func PositiveRate(text string) (float64, error) {
	rate, err := Rate(text)
	if err == nil && rate == 0 {
		err = errors.New("the rate must be above 0: write it like 20/s or 100/m")
	}
	return rate, err
}
