package schema

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"path"
	"strings"
	"testing"
)

// Databases that ran a step never run it again, so a change would not reach them.
func TestReleasedStepsNeverChange(t *testing.T) {
	released, err := os.ReadFile("testdata/released.sha256")
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	err = fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		found++
		if line := fmt.Sprintf("%x  %s\n", sha256.Sum256([]byte(read(name))), name); !strings.Contains(string(released), line) {
			t.Errorf("write a new step instead of changing %s. If it is new, add to testdata/released.sha256:\n%s", name, line)
		}
		return nil
	})
	if want := strings.Count(string(released), "\n"); err != nil || found != want {
		t.Errorf("found %d of %d files: %v", found, want, err)
	}
}

func TestStepsAreNumberedWithoutGaps(t *testing.T) {
	for _, folder := range []string{"mysql", "postgres", "sqlite"} {
		for i, name := range stepFiles(folder) {
			if want := fmt.Sprintf("%03d_", Oldest+i); !strings.HasPrefix(path.Base(name), want) {
				t.Errorf("%s must begin with %s", name, want)
			}
		}
	}
}
