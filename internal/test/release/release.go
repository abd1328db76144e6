// Package release builds programs against earlier releases. It needs git and the history of the repository.
package release

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// Last is the commit of the last release, 0.15.0. Tests compare the checkout with it, and run the two side by side.
const Last = "f147e655"

// Checkout takes the place of a commit, and means the working tree with its uncommitted changes.
const Checkout = "checkout"

// Build builds a main package with the code of a commit, and returns the path of the program. The packages in
// fromCheckout come from the working tree instead, so you can build a program that the commit doesn't have. Name
// packages by their folder in the repository, as in "cmd/bridge".
//
// The commit's go.mod chooses the dependencies, unless GOFLAGS has a -modfile with an absolute path.
func Build(t testing.TB, commit, main string, fromCheckout ...string) string {
	t.Helper()
	root := Files(t, Checkout)
	program := filepath.Join(t.TempDir(), filepath.Base(main))
	build := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-w", "-o", program) // -w makes linking faster
	build.Dir = root
	if commit != Checkout {
		build.Dir = extract(t, root, commit)
		build.Env = append(build.Environ(), "GOWORK=off")
		build.Args = append(build.Args, "-overlay", overlay(t, root, build.Dir, fromCheckout))
	}
	build.Args = append(build.Args, "./"+main)
	run(t, build)
	return program
}

// Files returns a folder with the files of a commit. Other tests share it, so don't change them.
func Files(t testing.TB, commit string) string {
	t.Helper()
	if commit == Checkout {
		return strings.TrimSpace(run(t, exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "github.com/waybill-go/waybill")))
	}
	return extract(t, Files(t, Checkout), commit)
}

// extract returns a folder with the files of a commit. The folder stays in the user's cache, because Go only reuses a
// compiled package if its path is the same. Nothing changes it afterwards, so tests can share it.
func extract(t testing.TB, root, commit string) string {
	t.Helper()
	hash, err := exec.Command("git", "-C", root, "rev-parse", "--verify", commit+"^{commit}").CombinedOutput()
	if err != nil {
		t.Fatalf("find commit %s: %v: %s: if this is a shallow clone, run git fetch --unshallow",
			commit, err, bytes.TrimSpace(hash))
	}
	cache, err := os.UserCacheDir()
	cache = filepath.Join(cache, "waybill-releases")
	if err != nil || os.MkdirAll(cache, 0o755) != nil { // a user without a home folder
		cache = t.TempDir()
	}
	tree := filepath.Join(cache, strings.TrimSpace(string(hash)))
	if exists(tree) {
		return tree
	}
	partial, err := os.MkdirTemp(cache, "partial")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(partial)
	untar := exec.Command("tar", "-xf", "-", "-C", partial)
	untar.Stdin = strings.NewReader(run(t, exec.Command("git", "-C", root, "archive", commit)))
	run(t, untar)
	if err := os.Rename(partial, tree); err != nil && !exists(tree) { // another test may have been faster
		t.Fatal(err)
	}
	return tree
}

// overlay returns a file for "go build -overlay" that replaces packages of tree with those of root.
func overlay(t testing.TB, root, tree string, packages []string) string {
	t.Helper()
	replace := map[string]string{}
	for _, folder := range packages {
		released, _ := os.ReadDir(filepath.Join(tree, folder)) // the release may not have the package
		current, err := os.ReadDir(filepath.Join(root, folder))
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range append(released, current...) {
			if name := filepath.Join(folder, file.Name()); !file.IsDir() {
				source := filepath.Join(root, name)
				if !exists(source) {
					source = "" // hides the file
				}
				replace[filepath.Join(tree, name)] = source
			}
		}
	}
	path := filepath.Join(t.TempDir(), "overlay.json")
	text, _ := json.Marshal(map[string]any{"Replace": replace})
	if err := os.WriteFile(path, text, 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func run(t testing.TB, cmd *exec.Cmd) string {
	t.Helper()
	var log bytes.Buffer
	cmd.Stderr = &log
	output, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v: %s", cmd, err, &log)
	}
	return string(output)
}
