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

// isZombie needn't look, because process 1 removes zombies here.
func isZombie(int) bool { return false }
