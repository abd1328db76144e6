package parse

import (
	"errors"
	"strings"
)

// Limit reads an operator's value for a limit. The word none lifts the limit, and returns zero.
// It refuses 0, because that can also mean that nothing may run.
func Limit[T int | float64](text string, read func(string) (T, error)) (*T, error) {
	if strings.EqualFold(Trim(text), "none") {
		return new(T), nil
	}
	value, err := read(text)
	if err == nil && value <= 0 {
		err = errors.New("use a value above 0, or none to lift the limit; a pause stops all deliveries")
	}
	return &value, err
}
