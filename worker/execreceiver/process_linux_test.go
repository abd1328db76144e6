package execreceiver_test

import (
	"syscall"
)

// Orphans become children of these tests, as if they were process 1.
func init() {
	const setChildSubreaper = 36 // PR_SET_CHILD_SUBREAPER, which package syscall lacks
	if _, _, err := syscall.RawSyscall(syscall.SYS_PRCTL, setChildSubreaper, 1, 0); err != 0 {
		panic(err)
	}
}
