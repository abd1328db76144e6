// Package buildinfo returns the version of the running program.
package buildinfo

import (
	"cmp"
	"regexp"
	"runtime"
	"runtime/debug"
	"time"
)

const module = "github.com/waybill-go/waybill"

// Info describes a program. Commit and Date are empty if Go did not record them, for example
// after `go install` of a release, because the tag of the release identifies the commit.
type Info struct {
	Version  string `json:"version"`
	Waybill  string `json:"waybill,omitempty"` // its version, in programs of other modules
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

// A version without a tag ends with the time and the commit.
var pseudoVersion = regexp.MustCompile(`(\d{14})-([0-9a-f]{12})(\+dirty)?$`)

func infoOf(build *debug.BuildInfo) Info {
	info := Info{
		Version:  cmp.Or(build.Main.Version, "(devel)"),
		Go:       runtime.Version(),
		Platform: runtime.GOOS + "/" + runtime.GOARCH,
	}
	if parts := pseudoVersion.FindStringSubmatch(info.Version); parts != nil {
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
