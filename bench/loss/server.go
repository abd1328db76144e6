package main

import (
	"context"
	"database/sql"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"

	"github.com/waybill-go/waybill/bench/internal/scratch"
	"github.com/waybill-go/waybill/internal/test/process"
)

// server is a database server that belongs to one trial, so that the trial may kill it.
type server struct {
	url         string
	driver, dsn string
	dir         string
	command     []string
	account     *syscall.Credential // nil for the current user
	process     *process.Process
}

// newServer creates the files of an empty server on loopback.
func newServer(ctx context.Context, isMySQL bool, cleanup *scratch.Cleanup) (s *server, err error) {
	s = &server{}
	if s.dir, err = os.MkdirTemp("", "waybill-loss"); err != nil {
		return nil, err
	}
	cleanup.OnEnd(func(ctx context.Context) error { _ = s.kill(ctx); return os.RemoveAll(s.dir) })
	address, err := freeAddress()
	if err != nil {
		return nil, err
	}
	if isMySQL {
		return s, s.installMySQL(ctx, address, scratch.Random())
	}
	return s, s.installPostgres(ctx, address, scratch.Random())
}

func (s *server) installMySQL(ctx context.Context, address, password string) error {
	program, err := findProgram("/usr/sbin", "mariadbd", "mysqld")
	if err != nil {
		return err
	}
	account, err := user.Current()
	if err != nil {
		return err
	}
	// A server that starts deletes all temporary tables in its tmpdir, including those of other servers.
	common := []string{"--no-defaults", "--datadir=" + s.path("data"), "--tmpdir=" + s.dir, "--user=" + account.Username}
	install := slices.Concat([]string{program}, common, []string{"--initialize-insecure"})
	if filepath.Base(program) == "mariadbd" {
		install = slices.Concat([]string{"mariadb-install-db"}, common, []string{"--skip-test-db"})
		if install[0], err = findProgram("/usr/bin", install[0]); err != nil {
			return err
		}
	}
	const script = "CREATE USER IF NOT EXISTS shop@'127.0.0.1' IDENTIFIED BY '%s';\nGRANT ALL ON *.* TO shop@'127.0.0.1';\n"
	if err := os.WriteFile(s.path("init.sql"), fmt.Appendf(nil, script, password), 0o600); err != nil {
		return err
	}
	host, port, _ := net.SplitHostPort(address)
	s.command = slices.Concat([]string{program}, common, []string{
		"--bind-address=" + host, "--port=" + port, "--socket=" + s.path("socket"), "--loose-mysqlx=OFF",
		"--skip-name-resolve", "--init-file=" + s.path("init.sql"),
	})
	s.url = fmt.Sprintf("mysql://shop:%s@%s/", password, address)
	s.driver, s.dsn = "mysql", fmt.Sprintf("shop:%s@tcp(%s)/", password, address)
	return s.install(ctx, install...)
}

func (s *server) installPostgres(ctx context.Context, address, password string) error {
	initdb, err := findProgram("/usr/lib/postgresql/*/bin", "initdb")
	if err != nil {
		return err
	}
	if err := os.WriteFile(s.path("password"), []byte(password), 0o644); err != nil { // the folder is private
		return err
	}
	if os.Getuid() == 0 { // PostgreSQL refuses to run as root
		account, err := user.Lookup("postgres")
		if err != nil {
			return err
		}
		uid, _ := strconv.Atoi(account.Uid) // these are numbers on Unix
		gid, _ := strconv.Atoi(account.Gid)
		s.account = &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
		if err := os.Chown(s.dir, uid, gid); err != nil {
			return err
		}
	}
	host, port, _ := net.SplitHostPort(address)
	s.command = []string{filepath.Join(filepath.Dir(initdb), "postgres"), "-D", s.path("data"), "-h", host, "-p", port, "-k", ""}
	s.url = fmt.Sprintf("postgres://shop:%s@%s/postgres?sslmode=disable", password, address)
	s.driver, s.dsn = "pgx", s.url
	return s.install(ctx, initdb, "-D", s.path("data"), "-U", "shop", "-A", "scram-sha-256", "--pwfile", s.path("password"),
		"-E", "UTF8", "--no-locale", "--no-sync")
}

// findProgram looks in the folders of WAYBILL_TEST_PROGRAMS, as the tests do, and then in Debian's folder and the PATH.
func findProgram(debian string, names ...string) (string, error) {
	folders, _ := filepath.Glob(debian) // the pattern is valid
	slices.Reverse(folders)             // the newest version first
	for _, folder := range slices.Concat(filepath.SplitList(os.Getenv("WAYBILL_TEST_PROGRAMS")), folders, []string{""}) {
		for _, name := range names {
			if path, err := exec.LookPath(filepath.Join(folder, name)); err == nil {
				return path, nil
			}
		}
	}
	return "", fmt.Errorf("find %s: install it, or add its folder to WAYBILL_TEST_PROGRAMS", names[0])
}

func (s *server) path(name string) string { return filepath.Join(s.dir, name) }

func (s *server) cmd(ctx context.Context, args []string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Dir, cmd.SysProcAttr = s.dir, &syscall.SysProcAttr{Credential: s.account}
	return cmd
}

func (s *server) install(ctx context.Context, args ...string) error {
	if output, err := s.cmd(ctx, args).CombinedOutput(); err != nil {
		return fmt.Errorf("run %s: %w: %s", args[0], err, output)
	}
	return nil
}

// start returns when the server accepts connections.
func (s *server) start(ctx context.Context) error {
	db, err := sql.Open(s.driver, s.dsn)
	if err != nil {
		return err
	}
	defer db.Close()
	started, err := process.Start(s.cmd(context.WithoutCancel(ctx), s.command)) // the cleanup still needs it
	if err != nil {
		return err
	}
	s.process = started
	isReady := func(ctx context.Context) bool { return !started.Running() || db.PingContext(ctx) == nil }
	err = until("the database server", startTimeout, 5*quickPoll, isReady)(ctx)
	if !started.Running() {
		return fmt.Errorf("the database server ended early: %s", started.Log())
	}
	return err
}

func (s *server) kill(context.Context) error {
	if s.process != nil {
		s.process.Kill()
	}
	return nil
}
