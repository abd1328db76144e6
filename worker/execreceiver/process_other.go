//go:build !linux

package execreceiver

import "os"

// Containers, and files that show the memory of a process, are a matter of Linux.

func hideMemory() {}

func reapStrays() {}

// tieToThisProcess does nothing, because only Linux can send SIGKILL when a file is closed.
func tieToThisProcess(*os.Process) (untie func(), err error) { return func() {}, nil }
