package services

import (
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// pooledConnections is the number of PgBouncer's connections for each database and user.
const pooledConnections = 3

// OwnPgBouncer starts a PgBouncer in transaction mode for all databases of a server, and
// returns its URL. It ends with the test.
//
// All clients share three connections to a database. So a transaction can see the session
// settings of another client.
//
// PgBouncer does not run as root, so a test of root starts it as the user postgres.
func OwnPgBouncer(t testing.TB, postgresURL string) string {
	t.Helper()
	return ownPgBouncer(t, postgresURL, "transaction", pooledConnections)
}

// OwnSessionPgBouncer is OwnPgBouncer in session mode. Each client has its own connection to
// the server.
func OwnSessionPgBouncer(t testing.TB, postgresURL string) string {
	t.Helper()
	return ownPgBouncer(t, postgresURL, "session", 50)
}

func ownPgBouncer(t testing.TB, postgresURL, mode string, connections int) string {
	t.Helper()
	target, err := url.Parse(postgresURL)
	if err != nil || (target.Scheme != "postgres" && target.Scheme != "postgresql") || target.Port() == "" {
		t.Fatal("PgBouncer needs the postgres:// URL of its server, with a port")
	}
	program, err := pgbouncerProgram()
	if err != nil {
		t.Fatal(err)
	}
	account, err := postgresAccount()
	if err != nil {
		t.Fatal(err)
	}
	s := own(t, program, account)
	through := *target
	through.Host = s.Addr
	s.URL = through.String()
	config, err := s.pgbouncerFiles(target, mode, connections)
	if err != nil {
		t.Fatal(err)
	}
	s.args = []string{config}
	s.stopWith = syscall.SIGTERM // does not wait for clients
	s.ready = pingPostgres
	s.Start()
	return s.URL
}

// pgbouncerFiles writes the configuration and returns its path.
func (s *Server) pgbouncerFiles(target *url.URL, mode string, connections int) (config string, err error) {
	config, users := filepath.Join(s.dir, "pgbouncer.ini"), filepath.Join(s.dir, "users")
	password, _ := target.User.Password()
	files := map[string]string{
		users: fmt.Sprintf("%s %s\n", quoted(target.User.Username()), quoted(password)),
		config: fmt.Sprintf(`[databases]
* = host=%s port=%s
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = %s
unix_socket_dir =
auth_type = scram-sha-256
auth_file = %s
pool_mode = %s
default_pool_size = %d
max_client_conn = 500
server_tls_sslmode = disable
`, target.Hostname(), target.Port(), s.port(), users, mode, connections),
	}
	for file, text := range files {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			return "", err
		}
	}
	if s.user == nil {
		return config, nil
	}
	for _, file := range []string{s.dir, users, config} {
		if err := os.Chown(file, int(s.user.Uid), int(s.user.Gid)); err != nil {
			return "", err
		}
	}
	return config, nil
}

// quoted quotes a word for PgBouncer's list of users.
func quoted(word string) string { return `"` + strings.ReplaceAll(word, `"`, `""`) + `"` }

// pgbouncerProgram also searches Debian's folder, because it may not be in the PATH.
func pgbouncerProgram() (string, error) {
	for _, name := range []string{"pgbouncer", "/usr/sbin/pgbouncer"} {
		if path, err := exec.LookPath(name); err == nil {
			return path, nil
		}
	}
	return "", fmt.Errorf("pgbouncer is not installed: run make test-system as root, or apt-get install pgbouncer")
}
