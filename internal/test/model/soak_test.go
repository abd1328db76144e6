//go:build soak

package model_test

import "testing"

func TestModelWithoutEachGuard(t *testing.T) {
	t.Parallel()
	check(t, "all")
}
