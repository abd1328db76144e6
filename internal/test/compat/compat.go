// Package compat checks that programs, scripts and files of earlier releases keep working.
//
// Each file in testdata lists what was released, one fact per line. Tests with the prefix
// TestCompatible read the same facts from the program. Those that need unexported names are in
// cli and metrics. The script api.sh checks the exported Go API.
//
// The branch main counts as released, so an addition fails too, until update.sh has recorded it.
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

// compare writes nothing while a fact is missing, because it would record the break as an addition.
func compare(path string, facts []string, record bool) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	released := lines(text)
	facts = slices.Compact(slices.Sorted(slices.Values(facts)))
	removed := describe(path, "removed or changed, which breaks users: restore it", released, facts)
	if record && removed == nil {
		return os.WriteFile(path, []byte(strings.Join(facts, "\n")+"\n"), 0o644)
	}
	return errors.Join(removed, describe(path, "new: record it with internal/test/compat/update.sh", facts, released))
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
