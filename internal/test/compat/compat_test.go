package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestCompare(t *testing.T) {
	t.Parallel()
	const released = "a\nb\n"
	for _, test := range []struct {
		facts     string
		record    bool
		err, file string
	}{
		{"b a a", false, "<nil>", released},
		{"a", false, "CHANGELOG.md, and run internal/test/compat/update.sh\n\tb", released},
		{"a b c", false, "update.sh\n\tc", released},
		{"c a b", true, "<nil>", "a\nb\nc\n"},
		{"a c", true, "<nil>", "a\nc\n"},
	} {
		path := filepath.Join(t.TempDir(), "facts.txt")
		check(t, os.WriteFile(path, []byte(released), 0o600))
		got := fmt.Sprint(compare(path, strings.Fields(test.facts), test.record))
		file, err := os.ReadFile(path)
		check(t, err)
		if !strings.Contains(got, test.err) || string(file) != test.file {
			t.Errorf("%+v: error %q, file %q", test, got, file)
		}
	}
}

// The Go type must not hide that a key is missing in the text, or has another type.
func TestKeys(t *testing.T) {
	t.Parallel()
	var like struct {
		Missing  int    `json:"missing"`
		Changed  int    `json:"changed"`
		Optional bool   `json:"optional,omitempty"`
		List     []*int `json:"list"`
	}
	got := Keys(t, "$", `{"changed": "1", "list": [], "added": 1}`, like)
	slices.Sort(got)
	want := []string{"$ object", "$.added number", "$.changed string", "$.list array", "$.list[] number", "$.optional boolean"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("keys (-want +got):\n%s", diff)
	}
}
