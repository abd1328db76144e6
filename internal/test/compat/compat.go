// Package compat keeps lists of the names that users can depend on, so that every change to them shows in review.
//
// Each file in testdata has one fact per line, such as a flag with its default. Tests with the prefix TestCompatible
// read the same facts from the program, and fail on any difference until update.sh has recorded it. Those that need
// unexported names are in cli and metrics. The script api.sh does the same for the exported Go API.
package compat

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Check compares the facts of the program with those in testdata/NAME.txt.
func Check(t testing.TB, name string, facts []string) {
	t.Helper()
	if err := compare(pathOf(t, name), facts, os.Getenv("WAYBILL_TEST_RECORD") != ""); err != nil {
		t.Error(err)
	}
}

// pathOf finds a list from the folder of any package.
func pathOf(t testing.TB, name string) string {
	t.Helper()
	for depth := range 4 {
		path := filepath.Join(strings.Repeat("../", depth), "internal/test/compat/testdata", name+".txt")
		if _, err := os.Stat(path); err == nil {
			return path
		}
	}
	t.Fatalf("there is no internal/test/compat/testdata/%s.txt: restore it", name)
	return ""
}

// compare returns the differences between the facts and the list at path. With record, it rewrites the list instead.
func compare(path string, facts []string, record bool) error {
	facts = slices.Compact(slices.Sorted(slices.Values(facts)))
	if record {
		return os.WriteFile(path, []byte(strings.Join(facts, "\n")+"\n"), 0o644)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	const (
		removed = "removed or changed: if you intend that, tell users what to do in CHANGELOG.md, and run internal/test/compat/update.sh"
		added   = "new: record it with internal/test/compat/update.sh"
	)
	listed := lines(text)
	return errors.Join(describe(path, removed, listed, facts), describe(path, added, facts, listed))
}

func lines(text []byte) []string {
	return strings.FieldsFunc(string(text), func(c rune) bool { return c == '\n' })
}

// describe returns an error with the facts that are not among the others, or nil.
func describe(path, what string, facts, others []string) error {
	only := slices.DeleteFunc(slices.Clone(facts), func(fact string) bool { return slices.Contains(others, fact) })
	if len(only) == 0 {
		return nil
	}
	return fmt.Errorf("%s: %s\n\t%s", filepath.Base(path), what, strings.Join(only, "\n\t"))
}
