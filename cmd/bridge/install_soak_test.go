//go:build soak

package main

import (
	"debug/elf"
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/engine/buildinfo"
)

func version(t *testing.T, program string) buildinfo.Info {
	t.Helper()
	var info buildinfo.Info
	if err := json.Unmarshal([]byte(output(t, "", nil, program, "version", "--json")), &info); err != nil {
		t.Fatal(err)
	}
	return info
}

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
		sums = append(sums, read(t, clone, "dist/SHA256SUMS"))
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
			checkModules(t, clone, folder, name)
		}
		checkLinks(t, folder, head)
	}
	if sums[0] != sums[1] {
		t.Errorf("two clones have different checksums:\n%s%s", sums[0], sums[1])
	}
}

func read(t *testing.T, folder, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(folder, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// checkModules checks that each module in a program has its current version, and its licence in the archive.
func checkModules(t *testing.T, clone, folder, program string) {
	t.Helper()
	newest, licences := read(t, clone, "cmd/newest.mod"), read(t, folder, "LICENSES")
	modules := regexp.MustCompile(`\tdep\t(\S+)\t(\S+)`).
		FindAllStringSubmatch(output(t, folder, nil, "go", "version", "-m", program), -1)
	if len(modules) == 0 {
		t.Fatalf("%s lists no modules", program)
	}
	for _, found := range modules {
		path, version := found[1], found[2]
		if !strings.Contains(newest, path+" "+version) {
			t.Errorf("%s has %s %s, which is not in cmd/newest.mod", program, path, version)
		}
		_, rest, _ := strings.Cut(licences, "=== "+path+"@"+version+"\n")
		if text, _, _ := strings.Cut(rest, "\n=== "); strings.TrimSpace(text) == "" {
			t.Errorf("LICENSES has no text for %s %s", path, version)
		}
	}
}

// checkLinks checks that the README has no links to files beside it, and links to the pages of its commit.
func checkLinks(t *testing.T, folder, commit string) {
	t.Helper()
	readme := read(t, folder, "README.md")
	for _, link := range regexp.MustCompile(`\]\(([^#)][^)]*)\)`).FindAllStringSubmatch(readme, -1) {
		if !strings.HasPrefix(link[1], "https://") {
			t.Errorf("the README links to %s, which is not in the archive", link[1])
		}
	}
	if want := "(https://" + module + "/blob/" + commit + "/docs/"; !strings.Contains(readme, want) {
		t.Errorf("the README has no link that begins with %s", want)
	}
}
