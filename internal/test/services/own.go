package services

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/loopback"
	"github.com/waybill-go/waybill/internal/test/process"
)

// Server is a server for one test, on loopback. The test can stop, kill and start it. The
// methods end the test if they fail, so call them from the test's goroutine.
//
// The server ends with the test, even if the process of the test is killed.
type Server struct {
	URL  string // with credentials; the same after each start
	Addr string // host:port

	t        testing.TB
	program  string
	args     []string
	dir      string              // its files
	user     *syscall.Credential // to run as; nil is the test's user
	stopWith syscall.Signal
	ready    func(url string) error // tries once to connect
	boot     time.Duration          // timeout of a start
	run      *process.Process       // nil while stopped
}

// own returns a server that is not started yet.
func own(t testing.TB, program string, user *syscall.Credential) *Server {
	t.Helper()
	bubble.Require(t)
	addr, err := loopback.Reserve()
	if err != nil {
		t.Fatal(err)
	}
	s := &Server{t: t, Addr: addr, program: program, user: user, dir: ownDir(t), boot: timeout}
	t.Cleanup(func() { bubble.Outside(t, s.end) })
	return s
}

// end first tries to stop the server, because a killed PostgreSQL leaves a segment of shared
// memory.
func (s *Server) end() {
	if s.run == nil {
		return
	}
	s.run.Signal(s.stopWith)
	s.run.Wait(5 * time.Second)
	s.Kill()
}

func (s *Server) port() string { return port(s.Addr) }

func port(addr string) string {
	_, port, _ := net.SplitHostPort(addr)
	return port
}

// Start starts the server again on the same port, and returns when it answers. If the
// server exits, Start tries again, because the port or the files may not be free yet.
func (s *Server) Start() { bubble.Outside(s.t, s.start) }

func (s *Server) start() {
	if s.run != nil {
		s.t.Fatalf("start %s: it is running already", s.program)
	}
	deadline := time.Now().Add(s.boot)
	for {
		run, err := startIn(s.dir, s.user, s.program, s.args...)
		if err != nil {
			s.t.Fatalf("start %s: %v", s.program, err)
		}
		s.run = run
		if err = s.await(deadline); err == nil {
			return
		}
		s.Kill()
		if time.Now().After(deadline) {
			s.t.Fatalf("start %s: no answer in %v: %v: %s", s.program, s.boot, err, printed(run))
		}
	}
}

func startIn(dir string, user *syscall.Credential, program string, args ...string) (*process.Process, error) {
	cmd := exec.Command(program, args...)
	// Linux shares the processors between sessions. In that of busy tests, RabbitMQ needs minutes to start.
	cmd.Dir, cmd.SysProcAttr = dir, &syscall.SysProcAttr{Credential: user, Setsid: true}
	return process.Start(cmd)
}

// runIn runs a program to its end.
func runIn(dir string, user *syscall.Credential, program string, args ...string) error {
	run, err := startIn(dir, user, program, args...)
	if err != nil {
		return err
	}
	run.Wait(4 * timeout)
	run.Kill()
	if status := run.Status(); status != 0 {
		return fmt.Errorf("%s: exit status %d: %s", program, status, printed(run))
	}
	return nil
}

// printed returns the last lines of a program.
func printed(p *process.Process) string {
	text := p.Output() + p.Log()
	return text[max(0, len(text)-2000):]
}

// await waits until the server answers or has ended.
func (s *Server) await(deadline time.Time) error {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		err := s.ready(s.URL)
		if err == nil || time.Now().After(deadline) {
			return err
		}
		select {
		case <-s.run.Ended():
			return errors.New("the server has exited")
		case <-tick.C:
		}
	}
}

// Stop stops the server and returns when it has ended.
func (s *Server) Stop() {
	s.t.Helper()
	if s.run == nil {
		return
	}
	s.run.Signal(s.stopWith)
	if !s.run.Wait(timeout) {
		s.t.Fatalf("%s did not stop within %v: %s", s.program, timeout, printed(s.run))
	}
	s.run = nil
}

// Kill kills the server with SIGKILL.
func (s *Server) Kill() {
	if s.run != nil {
		bubble.Outside(s.t, s.run.Kill)
		s.run = nil
	}
}

// Freeze suspends the server until Kill or the end of the test. Its connections stay open without
// an answer, like those of a lost machine.
func (s *Server) Freeze() { s.t.Cleanup(s.run.Freeze()) }

var sweep sync.Once

// ownDir creates a directory that is removed at the end of the test. Its name contains the
// process id, so that later processes can remove the directories of killed ones.
func ownDir(t testing.TB) string {
	t.Helper()
	sweep.Do(func() {
		left, _ := filepath.Glob(filepath.Join(os.TempDir(), "waybill-own-*-*"))
		for _, dir := range left {
			pid := strings.Split(filepath.Base(dir), "-")[2]
			if n, err := strconv.Atoi(pid); err == nil && syscall.Kill(n, 0) == syscall.ESRCH {
				_ = os.RemoveAll(dir)
			}
		}
	})
	dir, err := os.MkdirTemp("", fmt.Sprintf("waybill-own-%d-", os.Getpid()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Errorf("remove the files of a server: %v", err)
		}
	})
	return dir
}
