// Package optional reads a variadic parameter that stands for an optional argument.
package optional

import "fmt"

// One returns the only element of given, or the zero value if it is empty. Several are refused, because a caller who
// knows functional options expects them to be combined.
func One[T any](given []T) (value T, err error) {
	switch len(given) {
	case 0:
		return value, nil
	case 1:
		return given[0], nil
	}
	return value, fmt.Errorf("got %d values of %T: pass at most one, with all your settings", len(given), value)
}
