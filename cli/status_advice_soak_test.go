//go:build soak

package cli

func init() { allSetups = true }
