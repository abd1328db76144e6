//go:build system || soak || matrix

package bubble

const systemTests = true
