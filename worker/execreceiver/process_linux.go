package execreceiver

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// hideMemory prevents that programs of the same user read the environment and the memory of
// this process in /proc, because they contain passwords. The kernel then also writes no core
// dumps, and debuggers need root.
var hideMemory = sync.OnceFunc(func() {
	_, _, _ = syscall.RawSyscall(syscall.SYS_PRCTL, syscall.PR_SET_DUMPABLE, 0, 0)
})

// prepare covers the time before tieToThisProcess, which needs the id of a running program. If this process is
// killed in that time, the kernel kills the program. A process that the program has already started survives, but
// it finds the whole payload. Call started after cmd.Start.
func prepare(cmd *exec.Cmd, payload []byte) (started func(), err error) {
	cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL
	stdin, err := filledInput(payload)
	if err != nil {
		return nil, fmt.Errorf("prepare its standard input: %w", err)
	}
	cmd.Stdin = stdin
	return func() { stdin.Close() }, nil
}

// largestPipe is the default of /proc/sys/fs/pipe-max-size.
const largestPipe = 1 << 20

// filledInput returns a pipe that contains the payload, or a file in memory if no pipe is large enough. A pipe comes
// first, because some programs accept nothing else.
func filledInput(payload []byte) (*os.File, error) {
	reader, writer, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer writer.Close()
	if size, _ := unix.FcntlInt(writer.Fd(), unix.F_SETPIPE_SZ, min(len(payload), largestPipe)); size >= len(payload) {
		_, _ = writer.Write(payload) // it has room, and an open reader
		return reader, nil
	}
	reader.Close()
	fd, err := unix.MemfdCreate("payload", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, err
	}
	file := os.NewFile(uintptr(fd), "payload")
	if _, err := file.WriteAt(payload, 0); err != nil {
		file.Close()
		return nil, err
	}
	return file, nil
}

// tieToThisProcess makes the kernel kill the leader's group when this process ends, even by SIGKILL.
// Call untie in any case.
//
// Pdeathsig kills only the leader, and not the programs that a script has started. So this
// process keeps both ends of an unused pipe. When the kernel closes one end, it signals the owner of the
// other end, see O_ASYNC in fcntl(2). Here the owner is the group, and the signal is SIGKILL.
func tieToThisProcess(leader *os.Process) (untie func(), err error) {
	var ends [2]int
	if err := syscall.Pipe2(ends[:], syscall.O_CLOEXEC); err != nil {
		return func() {}, fmt.Errorf("create a pipe: %w", err)
	}
	set := func(end, command, value int) {
		_, _, errno := syscall.Syscall(syscall.SYS_FCNTL, uintptr(end), uintptr(command), uintptr(value))
		if errno != 0 {
			err = fmt.Errorf("fcntl: %w", errno)
		}
	}
	for _, end := range ends {
		set(end, syscall.F_SETOWN, -leader.Pid)
		set(end, syscall.F_SETSIG, int(syscall.SIGKILL))
		set(end, syscall.F_SETFL, syscall.O_ASYNC)
	}
	return func() {
		_ = syscall.Close(ends[0])
		_ = syscall.Close(ends[1])
	}, err
}

// strays removes programs from the process table that had left the session of their command, as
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
	for _, id := range processIDs() {
		if p := readProcess(id); p.state == "Z" && p.parent == os.Getpid() && p.group != syscall.Getpgrp() {
			pids = append(pids, id)
		}
	}
	return pids
}

// isUnused reports whether it is certain that no process, group or session has the id. That saves listing all processes
// of the host. Linux keeps an id allocated while any of the three uses it, and F_SETOWN accepts exactly those ids.
func isUnused(id int) bool { return setOwnSeesSessions() && errors.Is(setOwnToGroup(id), unix.ESRCH) }

// setOwnSeesSessions is false where Linux is only emulated, and F_SETOWN insists on a real process group. It tries the id
// of a thread, which is in use, but not by a group.
var setOwnSeesSessions = sync.OnceValue(func() bool {
	threads, _ := os.ReadDir("/proc/self/task")
	return slices.ContainsFunc(threads, func(thread os.DirEntry) bool {
		id, err := strconv.Atoi(thread.Name())
		return err == nil && id != os.Getpid() && setOwnToGroup(id) == nil
	})
})

// setOwnToGroup has no effect, because its descriptor never sends a signal.
func setOwnToGroup(id int) error {
	fd, err := unix.Eventfd(0, unix.EFD_CLOEXEC)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	_, err = unix.FcntlInt(uintptr(fd), unix.F_SETOWN, -id)
	return err
}

func processIDs() (ids []int) {
	directory, err := os.Open("/proc")
	if err != nil {
		return nil
	}
	defer directory.Close()
	names, _ := directory.Readdirnames(0)
	for _, name := range names {
		if id, err := strconv.Atoi(name); err == nil {
			ids = append(ids, id)
		}
	}
	return ids
}

func isZombie(id int) bool { return readProcess(id).state == "Z" }

type process struct {
	state         string
	parent, group int
}

// readProcess returns the zero value if there is no such process.
func readProcess(id int) (p process) {
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", id)) // as in "7 (name) Z 1 7 …"
	_, _ = fmt.Sscan(string(stat[bytes.LastIndexByte(stat, ')')+1:]), &p.state, &p.parent, &p.group)
	return p
}
