//go:build unix

package execreceiver

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/waybill-go/waybill/internal/base/clock"
)

// A run consists of all processes in the program's session. A process group would be too narrow, because timeout(1) and
// a shell with job control put ordinary work in groups of its own. Waiting for the output to close would be too wide,
// because a daemon may keep it open. Daemons do leave the session.

// ownSession makes the program the leader of a session, and of its first process group. So Ctrl-C in the worker's
// terminal does not end it either.
func ownSession(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} }

// terminate asks the whole session to end.
func terminate(leader *os.Process) error { return signal(leader, syscall.SIGTERM) }

// kill ends the whole session.
func kill(leader *os.Process) error { return signal(leader, syscall.SIGKILL) }

// signal reaches each process group of the session once, because no system call takes a session.
func signal(leader *os.Process, s syscall.Signal) error {
	result := os.ErrProcessDone
	for _, group := range groupsOf(leader) {
		if err := syscall.Kill(-group, s); result != nil && !errors.Is(err, syscall.ESRCH) {
			result = err
		}
	}
	return result
}

func groupsOf(leader *os.Process) []int {
	groups := []int{leader.Pid}
	for _, id := range slices.Concat(membersOf(leader)) {
		if group, err := unix.Getpgid(id); err == nil && !slices.Contains(groups, group) {
			groups = append(groups, group)
		}
	}
	return groups
}

// awaitSession waits for the processes that the leader has left in its session, and returns false if ctx ends first. It
// has to poll, because they aren't children of this process.
func awaitSession(ctx context.Context, leader *os.Process) bool {
	var running, zombies []int
	for gap := time.Millisecond; ; gap = min(2*gap, 100*time.Millisecond) {
		// A long wait only looks at one process.
		if len(running) == 0 || !isInSession(running[0], leader) || isZombie(running[0]) {
			running, zombies = membersOf(leader)
			// The signal finds the processes that the list hides, such as those of other users, but it also finds zombies.
			if len(running) == 0 && (len(zombies) > 0 || errors.Is(syscall.Kill(-leader.Pid, 0), syscall.ESRCH)) {
				return true
			}
		}
		if !clock.Sleep(ctx, gap) {
			return false
		}
	}
}

func isInSession(id int, leader *os.Process) bool {
	session, err := unix.Getsid(id)
	return err == nil && session == leader.Pid
}

// membersOf returns the processes of the leader's session. Zombies are listed separately, because in a container,
// process 1 may never remove them.
//
// A member can start another one after the processes were listed, and end or leave before it is examined. So an empty
// result only counts once a further list has no new process that could have been such a member.
func membersOf(leader *os.Process) (running, zombies []int) {
	if isUnused(leader.Pid) { // as after most runs
		return nil, nil
	}
	seen := map[int]bool{}
	for again := true; again && len(running) == 0; {
		again = false
		for _, id := range processIDs() {
			if seen[id] {
				continue
			}
			seen[id] = true
			switch session, err := unix.Getsid(id); {
			case err != nil || session == id && id != leader.Pid:
				again = true
			case session != leader.Pid:
			case isZombie(id):
				again, zombies = true, append(zombies, id)
			default:
				running = append(running, id)
			}
		}
	}
	return running, zombies
}

// reap removes the ended processes of the session from the process table. If this process is
// process 1, as in a container, they are its children now. The program itself is not among
// them, because os/exec has waited for it.
func reap(leader *os.Process) {
	for _, group := range groupsOf(leader) {
		reapGroup(group)
	}
}

func reapGroup(group int) {
	wait := func(options int) error {
		_, err := syscall.Wait4(-group, nil, options, nil)
		return err
	}
	if err := wait(syscall.WNOHANG); err != nil { // there are no children, as usual
		return
	}
	go func() { // a process that hangs in the kernel must not keep the slot
		for {
			if err := wait(0); err != nil && !errors.Is(err, syscall.EINTR) {
				return
			}
		}
	}()
}
