//go:build system || soak || matrix

package bubble

// SystemTests reports whether a build tag has added the tests that use the wall clock.
const SystemTests = true
