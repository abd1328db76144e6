package buildinfo

import (
	"os"
	"regexp"
	"runtime/debug"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestInfo(t *testing.T) {
	t.Parallel()
	const commit, date = "bd67d2dce6d24a2cb4e59bcfbd957eb650aae550", "2026-12-17T14:23:01Z"
	checkout := []debug.BuildSetting{{Key: "vcs.revision", Value: commit}, {Key: "vcs.time", Value: date}}
	for name, test := range map[string]struct {
		build debug.BuildInfo
		want  Info
	}{
		"go install of a release": {
			debug.BuildInfo{Main: debug.Module{Path: module, Version: "v0.2.0"}}, Info{Version: "v0.2.0"},
		},
		"go install of a commit": {
			debug.BuildInfo{Main: debug.Module{Path: module, Version: "v0.2.1-0.20261217142301-bd67d2dce6d2"}},
			Info{Version: "v" + Release + "+bd67d2dce6d2", Commit: commit[:12], Date: date},
		},
		"go build at a tag": {
			debug.BuildInfo{Main: debug.Module{Path: module, Version: "v0.2.0"}, Settings: checkout},
			Info{Version: "v0.2.0", Commit: commit, Date: date},
		},
		"go build with changed files": {
			debug.BuildInfo{Main: debug.Module{Path: module, Version: "v0.2.1-0.20261217142301-bd67d2dce6d2+dirty"}, Settings: checkout},
			Info{Version: "v" + Release + "+bd67d2dce6d2.dirty", Commit: commit, Date: date},
		},
		"go run":               {debug.BuildInfo{Main: debug.Module{Path: module, Version: "(devel)"}}, Info{Version: "v" + Release}},
		"no build information": {debug.BuildInfo{}, Info{Version: "(devel)"}},
		"commit of another module": {
			debug.BuildInfo{Main: debug.Module{Path: "shop", Version: "v0.0.0-20261217142301-bd67d2dce6d2"}},
			Info{Version: "v0.0.0-20261217142301-bd67d2dce6d2", Commit: commit[:12], Date: date},
		},
		"program of another module": {
			debug.BuildInfo{Main: debug.Module{Path: "shop", Version: "v3.1.0"}, Deps: []*debug.Module{{Path: module, Version: "v0.2.0"}}},
			Info{Version: "v3.1.0", Waybill: "v0.2.0"},
		},
	} {
		got := infoOf(&test.build)
		got.Go, got.Platform = "", ""
		test.want.Release = Release
		if diff := cmp.Diff(test.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestReleaseIsTheNewestOfTheChangelog(t *testing.T) {
	t.Parallel()
	changelog, err := os.ReadFile("../../../CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}
	if got := string(regexp.MustCompile(`(?m)^## \d\S*`).Find(changelog)); got != "## "+Release {
		t.Errorf("the first release in CHANGELOG.md has the heading %q, and the constant Release is %s", got, Release)
	}
}
