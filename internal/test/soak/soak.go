// Package soak has the setting that makes the long tests longer.
package soak

import (
	"cmp"
	"os"
	"strconv"
)

// Longer multiplies a count or a duration by WAYBILL_TEST_LONGER, which `make soak LONGER=10` sets.
func Longer[T ~int | ~int64](n T) T {
	factor, err := strconv.Atoi(cmp.Or(os.Getenv("WAYBILL_TEST_LONGER"), "1"))
	if err != nil || factor < 1 {
		panic("WAYBILL_TEST_LONGER is not valid: use a whole number, 1 or more")
	}
	return n * T(factor)
}
