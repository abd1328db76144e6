//go:build !unix

package execreceiver

import (
	"context"
	"os"
	"os/exec"
)

// Other systems have no sessions, so only the program itself is killed.

func ownSession(*exec.Cmd) {}

func terminate(leader *os.Process) error { return leader.Kill() }

func kill(leader *os.Process) error { return leader.Kill() }

func reap(*os.Process) {}

func awaitSession(context.Context, *os.Process) bool { return true }
