//go:build system || soak

package sqlite_test

import (
	"os"
	"os/exec"
	"testing"

	"modernc.org/libc"
	"modernc.org/sqlite"
	lib "modernc.org/sqlite/lib"
)

// For example, sqlite.RegisterPageCache fails once SQLite is initialized.
func TestProgramCanStillConfigureSQLite(t *testing.T) {
	t.Parallel()
	const variable = "WAYBILL_TEST_NEW_PROCESS"
	if os.Getenv(variable) == "" {
		cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), variable+"=1")
		if output, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%v: %s", err, output)
		}
		return
	}
	tls := libc.NewTLS()
	defer tls.Close()
	if code := lib.Xsqlite3_config(tls, lib.SQLITE_CONFIG_SERIALIZED, 0); code != lib.SQLITE_OK {
		t.Errorf("sqlite3_config returned %d", code)
	}
	if !sqlite.OFDLockingEnabled() {
		t.Error("the driver takes POSIX locks")
	}
}
