//go:build system || soak

// Package versions_test checks the lists of dependencies. The script old-program.sh checks the minimums.
package versions_test

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// required returns the version of each module in a file, and that of Go.
func required(t *testing.T, path string) map[string]string {
	t.Helper()
	cmd := exec.Command("go", "mod", "edit", "-json", "-modfile="+path)
	cmd.Dir = "../../.."
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v", cmd, err)
	}
	var file struct {
		Go      string
		Require []struct{ Path, Version string }
	}
	if err := json.Unmarshal(out, &file); err != nil {
		t.Fatal(err)
	}
	versions := map[string]string{"go": file.Go}
	for _, module := range file.Require {
		versions[module.Path] = module.Version
	}
	return versions
}

// numbers returns the three numbers of a version.
func numbers(t *testing.T, version string) []int {
	t.Helper()
	n := make([]int, 3)
	if _, err := fmt.Sscanf(strings.TrimPrefix(version, "v"), "%d.%d.%d", &n[0], &n[1], &n[2]); err != nil {
		t.Fatalf("version %q: %v", version, err)
	}
	return n
}

// Releases ignore go.mod. So a module that is added or raised only there would be missing in them.
func TestReleasesAreNotBehindTheMinimums(t *testing.T) {
	t.Parallel()
	newest := required(t, "cmd/newest.mod")
	for module, minimum := range required(t, "go.mod") {
		if newest[module] == "" || slices.Compare(numbers(t, newest[module]), numbers(t, minimum)) < 0 {
			t.Errorf("go.mod needs %s %s, and cmd/newest.mod has %q: run make newest", module, minimum, newest[module])
		}
	}
}
