//go:build !linux

package execreceiver

import (
	"bytes"
	"os"
	"os/exec"
)

// Containers, and files that show the memory of a process, are a matter of Linux.

func hideMemory() {}

func reapStrays() {}

func prepare(cmd *exec.Cmd, payload []byte) (started func(), err error) {
	cmd.Stdin = bytes.NewReader(payload)
	return func() {}, nil
}

// tieToThisProcess does nothing, because only Linux can send SIGKILL when a file is closed.
func tieToThisProcess(*os.Process) (untie func(), err error) { return func() {}, nil }

// group needn't look for zombies, because process 1 removes them here.
type group struct{ id int }

func (*group) haveEnded() bool { return false }
