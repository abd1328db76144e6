// Package pgbouncer runs a PgBouncer on loopback, for tests and benchmarks.
package pgbouncer

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/waybill-go/waybill/internal/test/loopback"
	"github.com/waybill-go/waybill/internal/test/process"
)

// DefaultConnections is PgBouncer's own default for the size of a pool.
const DefaultConnections = 20

// Config describes a PgBouncer for all databases of a server.
type Config struct {
	Postgres    string   // the server's URL
	Mode        string   // transaction or session
	Connections int      // to the server, for each database and user
	Dir         string   // an empty folder, which the user postgres must be able to reach if you are root
	More        []string // further lines of the configuration
}

// maxRestarts is how many times PgBouncer is restarted after a crash. If a restart fails, there are no further attempts.
const maxRestarts = 5

// Start returns the URL that leads through PgBouncer, once that accepts connections.
//
// Debian's PgBouncer 1.18 can crash if a client gives up on a cancel request, as pgx does while the database is
// unreachable. So Start restarts it, like a service manager, and stop returns the end of its log for each crash.
func (c Config) Start() (pooled string, stop func() (crashes []string), err error) {
	target, err := url.Parse(c.Postgres)
	if err != nil || (target.Scheme != "postgres" && target.Scheme != "postgresql") || target.Port() == "" {
		return "", nil, errors.New("PgBouncer needs the postgres:// URL of its server, with a port")
	}
	through := *target
	if through.Host, err = loopback.Reserve(); err != nil {
		return "", nil, err
	}
	start := func() (*process.Process, error) { return c.startAt(target, &through) }
	p, err := start()
	if err != nil {
		return "", nil, err
	}
	stopped, result := make(chan struct{}), make(chan []string)
	go func() { result <- supervise(p, start, stopped) }()
	return through.String(), func() []string { close(stopped); return <-result }, nil
}

// supervise restarts p whenever it exits, and kills it when stopped is closed.
func supervise(p *process.Process, start func() (*process.Process, error), stopped <-chan struct{}) (crashes []string) {
	for {
		select {
		case <-stopped:
			p.Kill()
			return crashes
		case <-p.Ended():
		}
		log := p.Log()
		if crashes = append(crashes, log[max(0, len(log)-500):]); len(crashes) > maxRestarts {
			return crashes
		}
		var err error
		if p, err = start(); err != nil {
			return append(crashes, err.Error())
		}
	}
}

// startAt runs PgBouncer at the address of through, and waits until it accepts connections.
func (c Config) startAt(target, through *url.URL) (*process.Process, error) {
	cmd, err := c.command(target, through.Port())
	if err != nil {
		return nil, err
	}
	p, err := process.Start(cmd)
	if err != nil {
		return nil, err
	}
	for began := time.Now(); time.Since(began) < 2*time.Minute && !p.Wait(20*time.Millisecond); {
		if conn, err := net.Dial("tcp", through.Host); err == nil {
			conn.Close()
			return p, nil
		}
	}
	p.Kill()
	return nil, fmt.Errorf("PgBouncer did not start: %s", p.Log())
}

// command writes the configuration, and returns the command that uses it.
func (c Config) command(target *url.URL, port string) (*exec.Cmd, error) {
	program, err := findProgram()
	if err != nil {
		return nil, err
	}
	account, err := process.PostgresAccount() // PgBouncer refuses to run as root too
	if err != nil {
		return nil, err
	}
	config, users := filepath.Join(c.Dir, "pgbouncer.ini"), filepath.Join(c.Dir, "users")
	password, _ := target.User.Password()
	text := fmt.Sprintf(settings, target.Hostname(), target.Port(), port, users, c.Mode, c.Connections) + strings.Join(c.More, "\n")
	err = errors.Join(
		os.WriteFile(users, fmt.Appendf(nil, "%s %s\n", quoted(target.User.Username()), quoted(password)), 0o600),
		os.WriteFile(config, []byte(text+"\n"), 0o600),
	)
	if account != nil {
		for _, file := range []string{c.Dir, users, config} {
			err = errors.Join(err, os.Chown(file, int(account.Uid), int(account.Gid)))
		}
	}
	cmd := exec.Command(program, config)
	// Linux shares the processors between sessions, so busy tests can't starve a server that has its own.
	cmd.Dir, cmd.SysProcAttr = c.Dir, &syscall.SysProcAttr{Credential: account, Setsid: true}
	return cmd, err
}

const settings = `[databases]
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
`

// quoted quotes a word for PgBouncer's list of users.
func quoted(word string) string { return `"` + strings.ReplaceAll(word, `"`, `""`) + `"` }

// findProgram also searches Debian's folder, because it may not be in the PATH.
func findProgram() (string, error) {
	for _, name := range []string{"pgbouncer", "/usr/sbin/pgbouncer"} {
		if path, err := exec.LookPath(name); err == nil {
			return path, nil
		}
	}
	return "", fmt.Errorf("pgbouncer is not installed: run make test-system as root, or apt-get install pgbouncer")
}
