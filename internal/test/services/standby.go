package services

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// OwnStandby starts an asynchronous standby of a server from OwnPostgres. both is a URL with the two hosts.
func OwnStandby(t testing.TB, primary *Server) (standby *Server, both string) {
	t.Helper()
	s := newPostgres(t)
	must(t, runIn(s.dir, s.user, filepath.Join(filepath.Dir(s.program), "pg_basebackup"),
		"-d", primary.URL, "-D", "data", "--write-recovery-conf", "--checkpoint=fast", "--no-sync"))
	s.URL = strings.Replace(primary.URL, primary.Addr, s.Addr, 1)
	s.Start()
	return s, strings.Replace(primary.URL, primary.Addr, primary.Addr+","+s.Addr, 1)
}

// Exec runs statements on a PostgreSQL, each in a new session.
func (s *Server) Exec(statements ...string) {
	s.t.Helper()
	for _, statement := range statements {
		PostgresExec(s.t, s.URL, statement)
	}
}

// Crash ends a PostgreSQL at once, without a checkpoint. Unlike Kill, it leaves no shared memory.
func (s *Server) Crash() {
	s.run.Signal(syscall.SIGQUIT)
	s.run.Wait(timeout)
	s.Kill()
}

// WriteFile writes a file that only the server's user can read, as PostgreSQL requires for its key.
func (s *Server) WriteFile(path string, content []byte) {
	s.t.Helper()
	must(s.t, os.WriteFile(path, content, 0o600))
	if s.user != nil {
		must(s.t, os.Chown(path, int(s.user.Uid), int(s.user.Gid)))
	}
}
