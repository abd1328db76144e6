//go:build soak

package layout

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/test/services"
)

// TestChangedAsynq shows that TestContract and Verify can fail. It runs them with changed copies of Asynq.
func TestChangedAsynq(t *testing.T) {
	services.Redis(t)
	const contract, verify = "--- FAIL: TestContract/", "or use a tested version of Asynq"
	for name, c := range map[string]struct {
		files, old, new string
		run             string // some cases would wait for minutes
		want            string // in the output; "" if the tests must pass
	}{
		"a harmless change": {
			files: "internal/rdb/rdb.go", old: `"pending_since", ARGV[3])`, new: `"pending_since", ARGV[3], "new", 1)`,
		},
		"the key of leases": {
			files: "internal/base/base.go", old: `+ "lease"`, new: `+ "leases"`,
			run: "Fetch", want: contract + "Fetch_leaves",
		},
		"a field of the hash": {
			files: "internal/rdb/rdb.go", old: `"pending_since"`, new: `"since"`,
			run: "Verify", want: verify,
		},
		"the private field": {
			files: "client.go asynq.go", old: "opts", new: "options",
			run: "Verify", want: verify,
		},
		"the order of a server": {
			files: "internal/rdb/rdb.go", old: `redis.call("RPUSH", KEYS[3]`, new: `redis.call("LPUSH", KEYS[3]`,
			run: "Fetch", want: contract + "Fetch_leaves",
		},
		"the size of the archive": {
			files: "internal/rdb/rdb.go", old: "= 10000", new: "= 5000",
			run: "archive", want: contract + "the_size",
		},
	} {
		t.Run(name, func(t *testing.T) {
			work := t.TempDir()
			library, modfile := filepath.Join(work, "asynq"), filepath.Join(work, "go.mod")
			if err := os.CopyFS(library, os.DirFS(goOutput(t, "list", "-m", "-f", "{{.Dir}}", module))); err != nil {
				t.Fatal(err)
			}
			for _, file := range strings.Fields(c.files) {
				path := filepath.Join(library, file)
				copyFile(t, path, path, strings.NewReplacer(c.old, c.new))
			}
			for _, file := range []string{"go.mod", "go.sum"} {
				copyFile(t, "../../../../"+file, filepath.Join(work, file), strings.NewReplacer())
			}
			goOutput(t, "mod", "edit", "-replace", module+"="+library, modfile)

			test := exec.CommandContext(t.Context(), "go", "test", "-modfile", modfile, "-tags=system", "-vet=off", "-run", "TestContract/"+c.run)
			output, err := test.CombinedOutput()
			if (err == nil) != (c.want == "") || !strings.Contains(string(output), c.want) {
				t.Errorf("want %q, got %v", c.want, err)
			}
			t.Logf("%s", output)
		})
	}
}

func goOutput(t *testing.T, args ...string) string {
	t.Helper()
	output, err := exec.CommandContext(t.Context(), "go", args...).Output()
	if err != nil {
		t.Fatalf("go %s: %v", args, err)
	}
	return strings.TrimSpace(string(output))
}

func copyFile(t *testing.T, from, to string, changes *strings.Replacer) {
	t.Helper()
	text, err := os.ReadFile(from)
	if err == nil {
		err = os.WriteFile(to, []byte(changes.Replace(string(text))), 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
}
