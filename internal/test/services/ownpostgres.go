package services

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill/internal/test/process"
)

// OwnPostgres starts a PostgreSQL for this test, with one empty database. Committed data
// survives Stop and Kill. The first start takes about 3 s.
//
// PostgreSQL does not run as root, so a test of root starts it as the user postgres.
func OwnPostgres(t testing.TB) *Server {
	t.Helper()
	s, password := newPostgres(t), random(12)
	must(t, initdb(filepath.Dir(s.program), s.dir, filepath.Join(s.dir, "data"), password, s.user))
	s.URL = fmt.Sprintf("postgres://waybill:%s@%s/postgres?sslmode=disable", password, s.Addr)
	s.Start()
	return s
}

// newPostgres returns a server without data.
func newPostgres(t testing.TB) *Server {
	t.Helper()
	bin, err := postgresBin()
	if err != nil {
		t.Fatal(err)
	}
	account, err := process.PostgresAccount()
	if err != nil {
		t.Fatal(err)
	}
	s := own(t, filepath.Join(bin, "postgres"), account)
	if account != nil {
		if err := os.Chown(s.dir, int(account.Uid), int(account.Gid)); err != nil {
			t.Fatal(err)
		}
	}
	data := filepath.Join(s.dir, "data")
	s.stopWith = syscall.SIGINT // does not wait for clients
	s.args = []string{
		"-D", data, "-p", s.port(), "-c", "listen_addresses=127.0.0.1",
		"-c", "unix_socket_directories=", "-c", "fsync=off", "-c", "shared_buffers=32MB",
	}
	s.ready = pingPostgres
	return s
}

func initdb(bin, dir, data, password string, account *syscall.Credential) error {
	secret := filepath.Join(dir, "password")
	if err := os.WriteFile(secret, []byte(password), 0o600); err != nil {
		return err
	}
	if account != nil {
		if err := os.Chown(secret, int(account.Uid), int(account.Gid)); err != nil {
			return err
		}
	}
	return runIn(dir, account, filepath.Join(bin, "initdb"),
		"-D", data, "-U", "waybill", "-A", "scram-sha-256", "--pwfile", secret, "-E", "UTF8", "--locale=C.UTF-8", "-N")
}

func pingPostgres(url string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	conn, err := pgx.Connect(ctx, url)
	if err != nil {
		return err
	}
	return conn.Close(ctx)
}

// postgresBin returns the folder of the newest server. Debian has one folder for each
// version, outside the PATH.
func postgresBin() (string, error) {
	if path := replacement("initdb"); path != "" {
		return filepath.Dir(path), nil
	}
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb")
	version := func(path string) int {
		n, _ := strconv.Atoi(strings.Split(path, "/")[4])
		return n
	}
	if len(found) > 0 {
		newest := slices.MaxFunc(found, func(a, b string) int { return version(a) - version(b) })
		return filepath.Dir(newest), nil
	}
	path, err := exec.LookPath("initdb")
	if err != nil {
		return "", fmt.Errorf("initdb is not installed: run make services as root, or apt-get install postgresql")
	}
	return filepath.Dir(path), nil
}
