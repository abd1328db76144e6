//go:build matrix

package matrix

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/services"
)

// Packages of conda-forge. One without a version is the newest.
const (
	oldestPostgres = "postgresql=13"
	newestPostgres = "postgresql"
	oldestMySQL    = "mysql-server=8.0"
	newestMySQL    = "mysql-server"
	oldestRedis    = "redis-server=6.2"
	newestRedis    = "redis-server"
	valkey         = "valkey-server"
	oldestRabbitMQ = "rabbitmq-server=3.10"
	rabbitMQ       = "rabbitmq-server=4"
)

// keepInstalled is the age at which a package is installed again, to find a newer version.
const keepInstalled = 7 * 24 * time.Hour

// use makes package services start the servers of these packages. It returns their versions.
func use(t *testing.T, packages ...string) (versions []string) {
	t.Helper()
	var folders []string
	for _, spec := range packages {
		prefix := install(t, spec)
		for _, folder := range []string{"lib/rabbitmq/sbin", "lib/erlang/bin", "bin"} {
			folders = append(folders, filepath.Join(prefix, folder))
		}
		name, _, _ := strings.Cut(spec, "=")
		records, _ := filepath.Glob(filepath.Join(prefix, "conda-meta", name+"-[0-9]*.json"))
		if len(records) != 1 {
			t.Fatalf("%s has no %s: delete the folder", prefix, name)
		}
		record := filepath.Base(records[0])
		versions = append(versions, record[:strings.LastIndex(record, "-")])
	}
	t.Setenv(services.Programs, strings.Join(folders, ":"))
	fmt.Printf("%s on %s\n", t.Name(), strings.Join(versions, ", "))
	return versions
}

func install(t *testing.T, spec string) (prefix string) {
	t.Helper()
	prefix = filepath.Join(installDir(t), strings.ReplaceAll(spec, "=", "-"))
	complete := filepath.Join(prefix, "complete")
	if info, err := os.Stat(complete); err == nil && time.Since(info.ModTime()) < keepInstalled {
		return prefix
	}
	fmt.Printf("installing %s in %s\n", spec, prefix)
	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Minute)
	defer cancel()
	output, err := exec.CommandContext(ctx, "micromamba", "create", "--quiet", "--yes", "--prefix", prefix,
		"--override-channels", "--channel", "conda-forge", spec).CombinedOutput()
	if err != nil {
		t.Fatalf("install %s: %v: %s", spec, err, output)
	}
	must(t, os.WriteFile(complete, nil, 0o644))
	return prefix
}

// installDir is outside the home folder, because root starts PostgreSQL as another user.
func installDir(t *testing.T) string {
	t.Helper()
	dir, err := filepath.Abs(cmp.Or(os.Getenv("WAYBILL_MATRIX_DIR"), fmt.Sprint("/var/tmp/waybill-matrix-", os.Getuid())))
	must(t, err)
	must(t, os.MkdirAll(dir, 0o755))
	info, err := os.Lstat(dir)
	must(t, err)
	if int(info.Sys().(*syscall.Stat_t).Uid) != os.Getuid() {
		t.Fatalf("%s has another owner: set WAYBILL_MATRIX_DIR to your own folder", dir)
	}
	return dir
}
