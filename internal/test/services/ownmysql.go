package services

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"
)

// OwnMySQL starts a server for this test, with one empty database. It is the mysqld or mariadbd in [Programs], or else
// Debian's MariaDB. Flags are options of the server. Committed data survives Stop and Kill.
func OwnMySQL(t testing.TB, flags ...string) *Server {
	t.Helper()
	program, err := exec.LookPath(cmp.Or(replacement("mariadbd", "mysqld"), "/usr/sbin/mariadbd"))
	if err != nil {
		t.Fatal("mariadbd is not installed: run make services as root, or apt-get install mariadb-server-core")
	}
	s, password := own(t, program, nil), random(12)
	account, err := user.Current()
	must(t, err)
	// A server that starts deletes all temporary tables in its tmpdir, including those of other servers.
	common := []string{"--no-defaults", "--datadir=" + filepath.Join(s.dir, "data"), "--tmpdir=" + s.dir, "--user=" + account.Username}
	if filepath.Base(program) == "mariadbd" {
		must(t, runIn(s.dir, nil, installDBProgram(), append(common, "--skip-test-db")...))
	} else {
		must(t, runIn(s.dir, nil, program, append(common, "--initialize-insecure")...))
	}

	// The statements run at each start. Replicas must not repeat them.
	script := filepath.Join(s.dir, "init.sql")
	must(t, os.WriteFile(script, fmt.Appendf(nil, `SET sql_log_bin = 0;
CREATE DATABASE IF NOT EXISTS waybill;
CREATE USER IF NOT EXISTS waybill@'127.0.0.1' IDENTIFIED BY '%s';
GRANT ALL ON *.* TO waybill@'127.0.0.1' WITH GRANT OPTION;
`, password), 0o600))
	s.args = slices.Concat(common, []string{
		"--bind-address=127.0.0.1", "--port=" + s.port(), "--socket=" + filepath.Join(s.dir, "socket"), "--loose-mysqlx=OFF",
		"--skip-name-resolve", "--init-file=" + script, "--loose-innodb-snapshot-isolation=ON", "--max-connections=1000",
	}, flags)
	s.URL = fmt.Sprintf("mysql://waybill:%s@%s/waybill", password, s.Addr)
	s.stopWith = syscall.SIGTERM
	s.ready = func(url string) error {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		defer cancel()
		config := MySQLConfig(t, url)
		config.TLSConfig = "preferred"
		db := openMySQL(t, config)
		defer db.Close()
		return db.PingContext(ctx)
	}
	t.Cleanup(s.Kill) // a stop takes seconds
	s.Start()
	return s
}

func installDBProgram() string {
	return cmp.Or(replacement("mariadb-install-db"), "mariadb-install-db")
}
