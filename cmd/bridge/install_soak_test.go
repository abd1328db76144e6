//go:build soak

package main

import (
	"debug/elf"
	"encoding/json"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/waybill-go/waybill/internal/buildinfo"
)

func version(t *testing.T, program string) buildinfo.Info {
	t.Helper()
	var info buildinfo.Info
	if err := json.Unmarshal([]byte(output(t, "", nil, program, "version", "--json")), &info); err != nil {
		t.Fatal(err)
	}
	return info
}

// TestInstall runs before TestDist and has the same flags, so that both share one compilation.
func TestInstall(t *testing.T) {
	bin := t.TempDir()
	output(t, t.TempDir(), append(withRelease(t), "GOBIN="+bin, "CGO_ENABLED=0"), "go", "install", module+"/cmd/bridge@latest", module+"/cmd/worker@latest")
	for _, name := range []string{"bridge", "worker"} {
		if got := version(t, filepath.Join(bin, name)); got.Version != release {
			t.Errorf("%s prints %+v, want %s", name, got, release)
		}
	}
}

// Two clones in different folders give the same bytes, and programs that need no libraries.
func TestDist(t *testing.T) {
	t.Parallel()
	root := output(t, "", nil, "git", "rev-parse", "--show-toplevel")
	head := output(t, "", nil, "git", "rev-parse", "HEAD")
	var sums []string
	for range 2 {
		clone := t.TempDir()
		output(t, "", nil, "git", "clone", "--quiet", "file://"+root, clone)
		archive := output(t, clone, nil, "make", "--silent", "dist", "PLATFORMS=linux/"+runtime.GOARCH)
		sum, err := os.ReadFile(filepath.Join(clone, "dist", "SHA256SUMS"))
		if err != nil {
			t.Fatal(err)
		}
		sums = append(sums, string(sum))
		folder := t.TempDir()
		output(t, folder, nil, "tar", "-xzf", filepath.Join(clone, archive), "--strip-components=1")
		for _, name := range []string{"bridge", "worker"} {
			program, err := elf.Open(filepath.Join(folder, name))
			if err != nil {
				t.Fatal(err)
			}
			defer program.Close()
			if libraries, err := program.ImportedLibraries(); err != nil || len(libraries) > 0 {
				t.Errorf("%s needs %v, %v", name, libraries, err)
			}
			if got := version(t, filepath.Join(folder, name)); got.Commit != head || got.Version == "(devel)" {
				t.Errorf("%s prints %+v, want commit %s", name, got, head)
			}
		}
	}
	if sums[0] != sums[1] {
		t.Errorf("two clones have different checksums:\n%s%s", sums[0], sums[1])
	}
}
