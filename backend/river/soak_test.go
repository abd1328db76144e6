//go:build soak

package river_test

func init() { soak = true }
