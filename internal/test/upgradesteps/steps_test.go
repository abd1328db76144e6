package upgradesteps

import (
	"fmt"
	"strings"
	"testing"
)

const earlierChangelog = "# Changelog\n\n## 1.0.0\n\n```diff\n-released\n+applied again\n```\n"

func changelogWith(text string) string {
	return strings.Replace(earlierChangelog, "## 1.0.0", "## Unreleased\n\n"+text+"\n\n## 1.0.0", 1)
}

func TestApplySteps(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ name, diff, old, want string }{
		{"argument", "-NewRegistry()\n+NewRegistry(\"shop\")", "f(waybill.NewRegistry())", `f(waybill.NewRegistry("shop"))`},
		{"method", "-.Fire(\n+.Emit(", "st.Fire(a); st.FireAll(b)", "st.Emit(a); st.FireAll(b)"},
		{"flag", "---lane\n+--in", "bridge run --lane a --lane-size 2 --lane", "bridge run --in a --lane-size 2 --in"},
		{"word", "-Run\n+Start", "Run, OnRun, Runs", "Start, OnRun, Runs"},
		{"ellipses", "-On(…, …)\n+On(ctx, …, …, nil)", "f(On(g(a, b), h()))", "f(On(ctx, g(a, b), h(), nil))"},
		{"rest of a line", "-http: …\n+http: {url: …}", "http: ${URL}\nlane: a", "http: {url: ${URL}}\nlane: a"},
		{"dollar", "-$A\n+$B", "--store $A", "--store $B"},
		{"new field", "+service: shop", "receivers:\n", "service: shop\nreceivers:\n"},
		{"context", " lane: a\n+slots: 2", "  lane:   a\n  # lane: a", "  lane: a\n  slots: 2\n  # lane: a"},
		{"removed line", "-a.Start()\n a.Wait()", "\ta.Start()\n\ta.Wait()\n", "\ta.Wait()\n"},
		{"two steps", "-a\n+b\n\n-b\n+c", "a", "c"},
		{"no match", "-missing\n+found", "released", "released"},
	} {
		all, err := stepsSince(earlierChangelog, changelogWith("```diff\n"+c.diff+"\n```"))
		if err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}
		if got := all.applyToReceivers(c.old); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
		if got := all.unmatched(); (got != nil) != (c.old == c.want) {
			t.Errorf("%s: the unmatched steps are %q", c.name, got)
		}
	}
}

func TestNewFieldIsOnlyForReceiversFiles(t *testing.T) {
	t.Parallel()
	all, err := stepsSince(earlierChangelog, changelogWith("```diff\n+service: shop\n```"))
	if got := all.apply("bridge run"); err != nil || got != "bridge run" {
		t.Errorf("got %q and the error %v, want the same command line", got, err)
	}
}

func TestStepsThatCannotBeRead(t *testing.T) {
	t.Parallel()
	for changelog, want := range map[string]string{
		changelogWith("```diff\nold\n+new\n```"):              "has to begin with",
		changelogWith("- Do this:\n  ```diff\n  -old\n  ```"): "indented",
		"# Changelog\n": "heading",
	} {
		if _, err := stepsSince(earlierChangelog, changelog); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got the error %v, want %q in it", changelog, err, want)
		}
	}
}
