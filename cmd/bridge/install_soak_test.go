//go:build soak

package main

import (
	"debug/elf"
	"encoding/json"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/base/buildinfo"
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
		if want := "dist/waybill-v" + buildinfo.Release + "-linux-" + runtime.GOARCH + ".tar.gz"; archive != want {
			t.Errorf("the archive is %s, want %s", archive, want)
		}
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
			got := version(t, filepath.Join(folder, name))
			if got.Commit != head || !strings.HasPrefix(got.Version, "v"+buildinfo.Release) {
				t.Errorf("%s prints %+v, want release %s and commit %s", name, got, buildinfo.Release, head)
			}
			checkModules(t, clone, folder, name)
		}
		checkPages(t, folder)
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

var (
	codeBlock  = regexp.MustCompile("(?ms)^ *```.*?^ *```$")
	inlineCode = regexp.MustCompile("`[^`\n]*`")
	link       = regexp.MustCompile(`(?:\]\(|src(?:set)?=")([^)"#\s]*)#?([^)"\s]*)[)"]`)
	heading    = regexp.MustCompile(`(?m)^#+ (.*)$`)
	notInSlug  = regexp.MustCompile(`[^a-z0-9 _-]`)
)

// checkPages checks each link of each page in an unpacked archive.
func checkPages(t *testing.T, folder string) {
	t.Helper()
	for _, name := range []string{"README.md", "CHANGELOG.md"} {
		top, original := read(t, folder, name), read(t, folder, "source/"+name)
		if !slices.Equal(codeBlock.FindAllString(top, -1), codeBlock.FindAllString(original, -1)) {
			t.Errorf("the archive has changed code in %s", name)
		}
	}
	links := 0
	err := fs.WalkDir(os.DirFS(folder), ".", func(page string, _ fs.DirEntry, err error) error {
		if err == nil && strings.HasSuffix(page, ".md") {
			links += checkLinks(t, folder, page)
		}
		return err
	})
	if err != nil || links < 100 {
		t.Errorf("the pages of the archive have %d links, want those of the whole manual: %v", links, err)
	}
}

// checkLinks checks that the links of a page work without a published repository, and returns their number.
func checkLinks(t *testing.T, folder, page string) int {
	t.Helper()
	prose := inlineCode.ReplaceAllString(codeBlock.ReplaceAllString(read(t, folder, page), ""), "")
	links := link.FindAllStringSubmatch(prose, -1)
	for _, found := range links {
		target, anchor, file := found[1], found[2], page
		if strings.Contains(target, "://") {
			if strings.Contains(target, "://"+module) {
				t.Errorf("%s links to %s: link to a file of the repository instead", page, target)
			}
			continue
		}
		if target != "" {
			file = filepath.Join(filepath.Dir(page), target)
		}
		if _, err := os.Stat(filepath.Join(folder, file)); err != nil || !filepath.IsLocal(file) {
			t.Errorf("%s links to %s, which is not in the archive", page, target)
		} else if anchor != "" && !hasHeading(read(t, folder, file), anchor) {
			t.Errorf("%s links to %s, which has no heading #%s", page, file, anchor)
		}
	}
	return len(links)
}

func hasHeading(page, anchor string) bool {
	return slices.ContainsFunc(heading.FindAllStringSubmatch(page, -1), func(found []string) bool {
		return strings.ReplaceAll(notInSlug.ReplaceAllString(strings.ToLower(found[1]), ""), " ", "-") == anchor
	})
}
