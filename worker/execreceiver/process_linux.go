package execreceiver

import (
	"fmt"
	"os"
	"sync"
	"syscall"
)

// hideMemory prevents that programs of the same user read the environment and the memory of
// this process in /proc, because they contain passwords. The kernel then also writes no core
// dumps, and debuggers need root.
var hideMemory = sync.OnceFunc(func() {
	_, _, _ = syscall.RawSyscall(syscall.SYS_PRCTL, syscall.PR_SET_DUMPABLE, 0, 0)
})

// tieToThisProcess makes the kernel kill the leader's group when this process ends, also by SIGKILL.
// Call untie in any case.
//
// Pdeathsig would kill only the leader, and not the programs that a script has started. Instead, this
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
