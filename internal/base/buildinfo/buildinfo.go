// Package buildinfo returns the version of the running program.
package buildinfo

import (
	"cmp"
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"
	"time"
)

const module = "github.com/waybill-go/waybill"

// Release is the number of the newest release in CHANGELOG.md. It is a constant, because Go derives
// versions only from tags, and most commits have none. cmd/dist.sh reads this line.
const Release = "0.15.0"

// Info describes a program. Commit and Date are empty if Go did not record them, for example
// after `go run`, or after `go install` of a tag.
type Info struct {
	// Version is the version of the program, so an application that calls cli.Main has its own.
	// Waybill's commands have their tag, or else Release and the commit: v0.15.0+bd67d2dce6d2.
	Version  string `json:"version"`
	Release  string `json:"release"`           // of Waybill, in every program
	Waybill  string `json:"waybill,omitempty"` // the version that go.mod requires, in programs of other modules
	Commit   string `json:"commit,omitempty"`
	Date     string `json:"date,omitempty"` // of the commit, in RFC 3339
	Go       string `json:"go"`
	Platform string `json:"platform"`
}

// Read returns the information that Go wrote into the program.
func Read() Info {
	build, ok := debug.ReadBuildInfo()
	if !ok {
		build = &debug.BuildInfo{}
	}
	return infoOf(build)
}

// devel is Go's version of a program for which it has recorded no commit.
const devel = "(devel)"

// A version without a tag ends with the time and the commit.
var pseudoVersion = regexp.MustCompile(`(\d{14})-([0-9a-f]{12})(\+dirty)?$`)

func infoOf(build *debug.BuildInfo) Info {
	info := Info{
		Version:  cmp.Or(build.Main.Version, devel),
		Release:  Release,
		Go:       runtime.Version(),
		Platform: runtime.GOOS + "/" + runtime.GOARCH,
	}
	own := build.Main.Path == module
	if own && info.Version == devel {
		info.Version = "v" + Release
	}
	if parts := pseudoVersion.FindStringSubmatch(info.Version); parts != nil {
		if own { // with the commit, so that the status shows which processes a deploy has replaced
			info.Version = "v" + Release + "+" + parts[2] + strings.Replace(parts[3], "+", ".", 1)
		}
		info.Commit = parts[2]
		if at, err := time.Parse("20060102150405", parts[1]); err == nil {
			info.Date = at.Format(time.RFC3339)
		}
	}
	for _, setting := range build.Settings {
		switch setting.Key {
		case "vcs.revision":
			info.Commit = setting.Value
		case "vcs.time":
			info.Date = setting.Value
		}
	}
	for _, dependency := range build.Deps {
		if dependency.Path == module {
			info.Waybill = dependency.Version
		}
	}
	return info
}
