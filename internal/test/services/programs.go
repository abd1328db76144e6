package services

import (
	"os"
	"os/exec"
	"path/filepath"
)

// Programs is the variable with folders of servers that replace Debian's, in the form of PATH.
const Programs = "WAYBILL_TEST_PROGRAMS"

// replacement returns the path of the first of these programs in Programs, or "".
func replacement(names ...string) string {
	for _, folder := range filepath.SplitList(os.Getenv(Programs)) {
		for _, name := range names {
			if path, err := exec.LookPath(filepath.Join(folder, name)); err == nil {
				return path
			}
		}
	}
	return ""
}
