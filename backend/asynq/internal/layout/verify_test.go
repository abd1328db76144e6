package layout

import (
	"os"
	"regexp"
	"runtime/debug"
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
			for i, word := range o.inspected {
				o.inspected[i] = strings.ReplaceAll(word, old, new)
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
		"a field's name":      {func(o *observation) { delete(o.fields, "ServerInfo.host") }, ""},
		"a field's number":    {func(o *observation) { o.fields["TaskMessage.retried"] = 16 }, "retried has the number 16"},
		"a further key":       {func(o *observation) { o.pending.keys = append(o.pending.keys, "new") }, "with the keys"},
		"order of arguments":  {func(o *observation) { slices.Reverse(o.pending.args) }, "arguments"},
		"another encoding":    {func(o *observation) { o.pending.args[0] = []byte("{}") }, "encodes"},
		"the end of the list": {rename("LPUSH", "RPUSH"), "LPUSH"},
		"a field of the hash": {rename(`"msg"`, `"body"`), `"msg"`},
		"the result":          {rename(`"result"`, `"output"`), `"result"`},
		"the lock":            {func(o *observation) { slices.Reverse(o.scheduledUnique.keys) }, "Unique"},
		"the key of leases":   {rename(":lease", ":leases"), ":lease"},
		"the key of servers":  {rename("asynq:servers", "asynq:nodes"), "asynq:servers"},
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

func TestVerifyFindsEachField(t *testing.T) {
	t.Parallel()
	if found := registeredFields(); len(found) != len(fieldNumbers) {
		t.Errorf("Asynq has only %v: correct the names in fieldNumbers", found)
	}
}

func TestErrorNamesLinkedVersion(t *testing.T) {
	t.Parallel()
	with := func(dep *debug.Module) *debug.BuildInfo {
		return &debug.BuildInfo{Deps: []*debug.Module{{Path: module + "mon", Version: "v0.7.2"}, dep}}
	}
	fork := &debug.Module{Path: "example.com/fork", Version: "v1.0.0"}
	for want, build := range map[string]*debug.BuildInfo{
		"this release of github.com/hibiken/asynq":            nil,
		"github.com/hibiken/asynq v0.99.0":                    with(&debug.Module{Path: module, Version: "v0.99.0"}),
		"github.com/hibiken/asynq => example.com/fork v1.0.0": with(&debug.Module{Path: module, Replace: fork}),
	} {
		if got := linkedAsynq(build); got != want {
			t.Errorf("got %q, want %q", got, want)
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
