//go:build soak

package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// output runs a program in a folder and returns its output.
func output(t *testing.T, folder string, env []string, name string, args ...string) string {
	t.Helper()
	var errors strings.Builder
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Env, cmd.Stderr = folder, append(os.Environ(), env...), &errors
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, errors.String())
	}
	return strings.TrimSpace(string(out))
}

const (
	module  = "github.com/waybill-go/waybill"
	release = "v0.999.0"
)

// withRelease returns an environment in which the current commit is the latest release. Go
// downloads this module with git, as it does from GitHub, but from a clone. The other modules
// come from its cache.
func withRelease(t *testing.T) []string {
	t.Helper()
	clone := t.TempDir()
	output(t, "", nil, "git", "clone", "--quiet", "--no-tags", "--depth=1", "file://"+output(t, "", nil, "git", "rev-parse", "--show-toplevel"), clone)
	output(t, clone, nil, "git", "tag", release)
	cache := output(t, "", nil, "go", "env", "GOMODCACHE")
	return []string{
		"GIT_CONFIG_COUNT=1", "GIT_CONFIG_KEY_0=url.file://" + clone + ".insteadOf", "GIT_CONFIG_VALUE_0=https://" + module,
		"GONOPROXY=" + module, "GOPROXY=file://" + filepath.Join(cache, "cache", "download") + "," + output(t, "", nil, "go", "env", "GOPROXY"),
		"GOSUMDB=off", "GOMODCACHE=" + t.TempDir(), "GOFLAGS=-modcacherw -trimpath",
	}
}

// `go install` needs a valid module without replace directives, and with all embedded files.
func TestRelease(t *testing.T) {
	t.Parallel()
	var downloaded struct{ Dir string }
	if err := json.Unmarshal([]byte(output(t, t.TempDir(), withRelease(t), "go", "mod", "download", "-json", module+"@latest")), &downloaded); err != nil {
		t.Fatal(err)
	}
	output(t, downloaded.Dir, nil, "go", "list", "-deps", "./cmd/...")
	if file := output(t, downloaded.Dir, nil, "go", "mod", "edit", "-json"); !strings.Contains(file, `"Replace": null`) || !strings.Contains(file, `"Exclude": null`) {
		t.Errorf("go install refuses the replace or exclude directives in\n%s", file)
	}
}
