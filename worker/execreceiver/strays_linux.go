package execreceiver

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"
	"time"
)

// strays removes programs from the process table that had left the group of their command, as
// with setsid, and have ended. They are children of this process if it is process 1.
type strays struct {
	mu      sync.Mutex
	checked time.Time
	ended   map[int]bool // at the last check
}

var left strays

func reapStrays() {
	if os.Getpid() == 1 {
		left.reap(time.Now())
	}
}

// reap waits for the programs that had already ended at the last check, a minute ago. All code
// that needs the exit status of a program has waited for it by then.
func (s *strays) reap(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now.Sub(s.checked) < time.Minute {
		return
	}
	before := s.ended
	s.checked = now
	s.ended = map[int]bool{}
	for _, pid := range zombies() {
		if before[pid] {
			_, _ = syscall.Wait4(pid, nil, syscall.WNOHANG, nil)
		} else {
			s.ended[pid] = true
		}
	}
}

// zombies returns the children of this process that have ended. It ignores those in the group of
// this process, because Go code has started them and can wait for them late.
func zombies() (pids []int) {
	files, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, path := range files {
		stat, _ := os.ReadFile(path) // as in "7 (name) Z 1 7 …"
		var state string
		var parent, group int
		_, err := fmt.Sscan(string(stat[bytes.LastIndexByte(stat, ')')+1:]), &state, &parent, &group)
		if err == nil && state == "Z" && parent == os.Getpid() && group != syscall.Getpgrp() {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(path)))
			pids = append(pids, pid)
		}
	}
	return pids
}
