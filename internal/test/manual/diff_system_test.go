//go:build system || soak

package manual_test

import (
	"os"
	"os/exec"
	"regexp"
	"testing"
)

var (
	diffBlock = regexp.MustCompile("(?ms)^```diff\n.*?^```$")
	hunk      = regexp.MustCompile(`(?m)^@@ .*$`)
	change    = regexp.MustCompile(`(?m)^[-+].`)
)

// Two pages show how programs in examples differ. The tests of the second program run it. Run the
// test with -update to change the pages.
func TestDiffOfPrograms(t *testing.T) {
	t.Parallel()
	for name, mostChanged := range map[string]int{"asynq": 15, "rabbitmq": 25} {
		path := docs + "from-" + name + ".md"
		page, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		// The first lines are the names of the programs and their comments.
		example := repository + "examples/" + name
		out, _ := exec.Command("sh", "-c", "diff -U1 "+example+"-before/main.go "+example+"-after/main.go | sed 1,8d").Output()
		diff := hunk.ReplaceAllString(string(out), "@@")
		if n := len(change.FindAllString(diff, -1)); n == 0 || n > mostChanged {
			t.Errorf("%s: %d lines are changed, want at most %d", path, n, mostChanged)
		}
		check(t, path, string(page), diffBlock.ReplaceAllLiteralString(string(page), "```diff\n"+diff+"```"))
	}
}
