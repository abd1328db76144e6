package budget

import (
	"runtime/debug"
	"slices"
)

// allocationsRepeat is false under the race detector, which makes sync.Pool drop its objects at random.
func allocationsRepeat() bool {
	build, found := debug.ReadBuildInfo()
	return !found || !slices.Contains(build.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}
