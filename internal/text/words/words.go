// Package words writes numbers for people.
package words

import "strconv"

// Count returns a text such as "1 delivery" or "3,452 deliveries".
func Count[N int | int64](n N, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return Grouped(n) + " " + many
}

// Grouped returns a text such as "3,452".
func Grouped[N int | int64](n N) string {
	text := strconv.FormatInt(int64(n), 10)
	firstDigit := 0
	if n < 0 {
		firstDigit = 1
	}
	for i := len(text) - 3; i > firstDigit; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}
