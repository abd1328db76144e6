//go:build system || soak

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

const changelog = `# Changelog

## 1.2.3

2026-01-31. It brings [batches](docs/batches.md#limits), [as promised](#what-stays) and [this](https://example.com/a).

## 1.2.2

Older.
`

// The repository has only what the script reads. Its make packs a program that prints a version, and docker and gh
// print their arguments. TestDist has the real archives.
func TestReleaseScript(t *testing.T) {
	t.Parallel()
	script, err := os.ReadFile("../release.sh")
	if err != nil {
		t.Fatal(err)
	}
	root, name := t.TempDir(), "waybill-v1.2.3-"+runtime.GOOS+"-"+runtime.GOARCH
	write := func(files map[string]string) {
		for path, text := range files {
			path = filepath.Join(root, path)
			if os.MkdirAll(filepath.Dir(path), 0o700) != nil || os.WriteFile(path, []byte(text), 0o700) != nil {
				t.Fatal("cannot write", path)
			}
		}
	}
	run := func(line, want string, succeeds bool) {
		t.Helper()
		command := exec.Command("sh", "-c", `PATH="$PWD/tools:$PATH"; `+line)
		command.Dir = root
		command.Env = append(os.Environ(), "GIT_CONFIG_GLOBAL="+filepath.Join(root, "tools/gitconfig"))
		if printed, err := command.CombinedOutput(); (err == nil) != succeeds || !strings.Contains(string(printed), want) {
			t.Fatalf("%s: %v, want %q in:\n%s", line, err, want, printed)
		}
	}
	const echo = "#!/bin/sh\necho \"$(basename \"$0\") $*\"\n"
	write(map[string]string{
		"cmd/release.sh": string(script), "go.mod": "module example.com/waybill\n", "CHANGELOG.md": "## 1.2.3\n\nSoon.\n",
		"internal/base/buildinfo/buildinfo.go": `const Release = "1.2.3"` + "\n",

		".gitignore": "/dist/\n/tools/\n", "tools/docker": echo, "tools/gh": echo,
		"tools/gitconfig":           "[user]\nname = Test\nemail = test@example.com\n",
		"tools/" + name + "/bridge": "#!/bin/sh\necho \"{\\\"version\\\": \\\"$VERSION\\\"}\"\n",
		"tools/make":                "#!/bin/sh\nmkdir -p dist && tar -czf dist/" + name + ".tar.gz -C tools " + name + "\n",
	})
	run("git init -q && git add . && git commit -qm first", "", true)
	run("cmd/release.sh build", "use 'build TAG'", false)
	run("cmd/release.sh build v1.2.4", "buildinfo.Release is 1.2.3", false)
	run("cmd/release.sh build v1.2.3", "not at this commit", false)
	run("git tag v1.2.3 && cmd/release.sh build v1.2.3", "begins with a date", false)
	write(map[string]string{"CHANGELOG.md": changelog})
	run("cmd/release.sh build v1.2.3", "has changes", false)
	run("git commit -qam second && cmd/release.sh build v1.2.3", "not at this commit", false)
	run("git tag -f -a -m release v1.2.3 && VERSION=v1.2.3+dirty cmd/release.sh build v1.2.3", "is not v1.2.3", false)
	run("cmd/release.sh publish v1.2.3 example.com/image", "dist/ has no release", false)

	const files = "https://example.com/waybill/blob/v1.2.3/"
	run("VERSION=v1.2.3 cmd/release.sh build v1.2.3 && cat dist/NOTES.md && echo END",
		"2026-01-31. It brings [batches]("+files+"docs/batches.md#limits), [as promised]("+files+
			"CHANGELOG.md#what-stays) and [this](https://example.com/a).\n\nEND", true)
	run("cmd/release.sh publish v1.2.3 example.com/image", "-t example.com/image:1.2.3 --push .\n"+
		"gh release create v1.2.3 --verify-tag --title Waybill 1.2.3 --notes-file dist/PAGE.md dist/"+name+
		".tar.gz dist/SHA256SUMS", true)
	run("cat dist/PAGE.md", "The image is `example.com/image:1.2.3`.\n\n2026-01-31. It brings", true)
}
