package killed

import (
	"errors"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"
)

var processStart = time.Now()

// hasExitedHere reports whether a process with the default id host:pid ran on this host, and is gone. That is how a sole
// process finds its predecessor after a delayed restart. In a container, both usually have the same pid.
func hasExitedHere(id string, silence time.Duration) bool {
	parts := strings.Split(id, ":")
	host, err := os.Hostname()
	if err != nil || len(parts) != 3 || parts[0] != host {
		return false
	}
	pid, err := strconv.Atoi(parts[1])
	switch {
	case err != nil || pid <= 0:
		return false
	case pid == os.Getpid():
		return silence > time.Since(processStart)
	}
	process, err := os.FindProcess(pid)
	if err != nil {
		return false
	}
	defer process.Release()
	return errors.Is(process.Signal(syscall.Signal(0)), os.ErrProcessDone)
}
