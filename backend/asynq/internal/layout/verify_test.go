package layout

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestChangedAsynq does the same with changed copies of the library, but takes longer.
func TestVerifyFindsDifferences(t *testing.T) {
	t.Parallel()
	rename := func(old, new string) func(*observation) {
		return func(o *observation) {
			for _, c := range []*Command{&o.pending, &o.unique, &o.scheduledUnique} {
				c.source = strings.ReplaceAll(c.source, old, new)
			}
		}
	}
	for name, c := range map[string]struct {
		change func(*observation)
		want   string // in the error; "" if the change does no harm
	}{
		"nothing":             {func(*observation) {}, ""},
		"other quotes":        {rename(`"`, `'`), ""},
		"a further argument":  {func(o *observation) { o.pending.args = append(o.pending.args, 1) }, ""},
		"a further field":     {func(o *observation) { o.pending.args[0] = []byte(o.pending.task().withInteger(99, 1)) }, ""},
		"a further key":       {func(o *observation) { o.pending.keys = append(o.pending.keys, "new") }, "with the keys"},
		"order of arguments":  {func(o *observation) { slices.Reverse(o.pending.args) }, "arguments"},
		"another encoding":    {func(o *observation) { o.pending.args[0] = []byte("{}") }, "encodes"},
		"the end of the list": {rename("LPUSH", "RPUSH"), "LPUSH"},
		"a field of the hash": {rename(`"msg"`, `"body"`), `"msg"`},
		"the lock":            {func(o *observation) { slices.Reverse(o.scheduledUnique.keys) }, "Unique"},
		"a private field":     {func(o *observation) { o.readsOption = false }, "options"},
	} {
		o, err := observe()
		if err != nil {
			t.Fatal(err)
		}
		c.change(o)
		switch err := o.difference(); {
		case c.want == "" && err != nil, c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)):
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}

func TestRequiredVersionsAreTested(t *testing.T) {
	t.Parallel()
	for _, file := range []string{"go.mod", "cmd/newest.mod"} {
		text, err := os.ReadFile("../../../../" + file)
		if err != nil {
			t.Fatal(err)
		}
		version := regexp.MustCompile(module + ` (\S+)`).FindStringSubmatch(string(text))[1]
		if !slices.Contains(testedVersions, version) {
			t.Errorf("%s has Asynq %s: run test-newest.sh %[2]s, and add it to testedVersions", file, version)
		}
	}
}
