// Package process runs servers and the programs under test.
package process

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

// Process is a started program. Its methods are safe for use by many goroutines.
type Process struct {
	cmd    *exec.Cmd
	output buffer
	log    buffer
	ended  chan struct{}
}

// Start starts a program and records its output. On Linux the kernel kills the program when
// this process ends, so that a killed test leaves no programs.
func Start(cmd *exec.Cmd) (*Process, error) {
	p := &Process{cmd: cmd, ended: make(chan struct{})}
	cmd.Stdout, cmd.Stderr = &p.output, &p.log
	cmd.WaitDelay = time.Second // a child of the program can keep the pipes open
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	endWithParent(cmd.SysProcAttr)
	started := make(chan error)
	go func() {
		// The kernel would kill the program as soon as the thread that started it ends.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		err := cmd.Start()
		started <- err
		if err == nil {
			_ = cmd.Wait() // Status returns the result
			close(p.ended)
		}
	}()
	return p, <-started
}

// PID returns the process id. After the end, another process can get the same id.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Output returns the standard output.
func (p *Process) Output() string { return p.output.String() }

// Log returns the standard error.
func (p *Process) Log() string { return p.log.String() }

// Ended is closed when the program has ended.
func (p *Process) Ended() <-chan struct{} { return p.ended }

// Running reports whether the program has not ended.
func (p *Process) Running() bool {
	select {
	case <-p.ended:
		return false
	default:
		return true
	}
}

// Wait waits for the end of the program, and returns false after the timeout.
func (p *Process) Wait(timeout time.Duration) (ended bool) {
	select {
	case <-p.ended:
		return true
	case <-time.After(timeout):
		return false
	}
}

// Status returns the exit status of a program that has ended, or -1 if a signal ended it.
func (p *Process) Status() int { return p.cmd.ProcessState.ExitCode() }

// Signal sends a signal, unless the program has ended.
func (p *Process) Signal(signal os.Signal) { _ = p.cmd.Process.Signal(signal) }

// Kill ends the program and its children with SIGKILL, and returns when they have ended.
func (p *Process) Kill() {
	if !p.Running() {
		return
	}
	p.Signal(syscall.SIGSTOP) // prevents new children
	left := children(p.PID())
	p.Signal(syscall.SIGKILL)
	<-p.ended
	for _, pid := range left {
		_ = syscall.Kill(pid, syscall.SIGKILL)
	}
	for end := time.Now().Add(time.Minute); slices.ContainsFunc(left, alive) && time.Now().Before(end); {
		time.Sleep(time.Millisecond)
	}
}

// Freeze suspends the program and its children until resume is called.
func (p *Process) Freeze() (resume func()) {
	signalAll := func(signal syscall.Signal) {
		if !p.Running() {
			return
		}
		p.Signal(signal)
		for _, pid := range children(p.PID()) {
			_ = syscall.Kill(pid, signal)
		}
	}
	signalAll(syscall.SIGSTOP)
	return func() { signalAll(syscall.SIGCONT) }
}

// children returns the processes that a process has started, on Linux.
func children(pid int) (pids []int) {
	list, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%d/children", pid, pid))
	for _, field := range strings.Fields(string(list)) {
		if child, err := strconv.Atoi(field); err == nil {
			pids = append(pids, child)
		}
	}
	return pids
}

// alive reports whether a process runs. It ignores zombies, which remain in some containers.
func alive(pid int) bool {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return false
	}
	afterName := stat[bytes.LastIndexByte(stat, ')')+1:] // as in "7 (name) S 1 …"
	state := strings.Fields(string(afterName))[0]
	return state != "Z" && state != "X"
}

// buffer can be read while a program writes to it.
type buffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (b *buffer) Write(text []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(text)
}

func (b *buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}
