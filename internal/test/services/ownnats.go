package services

import (
	"bufio"
	"errors"
	"net"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"
)

// OwnNATS starts a NATS server with JetStream for this test. Its streams survive a restart.
func OwnNATS(t testing.TB) *Server {
	t.Helper()
	program, err := exec.LookPath("nats-server")
	if err != nil {
		program, err = exec.LookPath("/usr/sbin/nats-server")
	}
	if err != nil {
		t.Fatal("nats-server is not installed: run make test-system as root, or apt-get install nats-server")
	}
	s := own(t, program, nil)
	token := random(12)
	s.URL = "nats://" + token + "@" + s.Addr
	s.args = []string{"--addr", "127.0.0.1", "--port", s.port(), "--auth", token, "--jetstream", "--store_dir", s.dir}
	s.stopWith = syscall.SIGINT
	s.ready = func(string) error { return greetingOfNATS(s.Addr) }
	s.Start()
	return s
}

// greetingOfNATS reads the line that NATS sends first, so that this module needs no client library.
func greetingOfNATS(addr string) error {
	conn, err := net.DialTimeout("tcp", addr, time.Second)
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(time.Second)); err != nil {
		return err
	}
	line, err := bufio.NewReader(conn).ReadString('\n')
	if err == nil && !strings.HasPrefix(line, "INFO ") {
		return errors.New("another server answers at " + addr)
	}
	return err
}
