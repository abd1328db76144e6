package bridge_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// pairPromise names a check.
type pairPromise string

const (
	during     pairPromise = "during the trouble"
	throughput pairPromise = "under the rate limit"
	backlog    pairPromise = "the backlog"
	afterwards pairPromise = "afterwards"
	noWorse    pairPromise = "compared with On"
)

// A finding is what a check has measured. The promise is kept if none of the waits exceeds the limit.
type finding struct {
	promise pairPromise
	waits   []time.Duration // forever for an event that never succeeded
	limit   time.Duration
}

func (f finding) over(limit time.Duration) (n int) {
	for _, wait := range f.waits {
		if wait > limit {
			n++
		}
	}
	return n
}

func (f finding) String() string {
	longest := "never ended"
	if wait := slices.Max(append([]time.Duration{0}, f.waits...)); wait < forever {
		longest = fmt.Sprintf("took %.1fs", wait.Seconds())
	}
	return fmt.Sprintf("%s: %d of %d waits exceeded %.1fs, and the longest %s",
		f.promise, f.over(f.limit), len(f.waits), f.limit.Seconds(), longest)
}

func judgeCase(t *testing.T, name string, findings ...finding) {
	t.Helper()
	for _, f := range findings {
		if problem := f.verdict(name, knownFailures); problem != "" {
			t.Errorf("%s: %s\n%s", name, f, problem)
		} else if len(f.waits) > 0 {
			t.Logf("%s: %s", name, f)
		}
	}
}

// verdict returns why a finding fails the test, or nothing.
func (f finding) verdict(name string, known []knownFailure) string {
	isIn := func(cases string) bool { return regexp.MustCompile("^(" + cases + ")$").MatchString(name) }
	isKept := f.over(f.limit) == 0
	for _, k := range known {
		switch {
		case k.promise != f.promise, k.always == "" && !k.isLuck, !isIn(k.always) && !isIn(k.sometimes):
			continue
		case isKept && isIn(k.always):
			return "This case passes now, so remove it from the known failure: " + k.reason
		case f.over(f.limit+k.atMost) > k.stragglers:
			return "This known failure has become worse: " + k.reason
		}
		return ""
	}
	if !isKept {
		return "This isn't a known failure."
	}
	return ""
}

func TestVerdictOnKnownFailures(t *testing.T) {
	known := []knownFailure{
		{promise: during, always: "listed", sometimes: "lucky", atMost: 5},
		{promise: during, always: "listed", atMost: 50},
		{promise: during, sometimes: "left over", atMost: 5},
		{promise: during, sometimes: "only luck", isLuck: true, atMost: 5},
		{promise: backlog, always: "unlisted", atMost: 5},
	}
	for _, c := range []struct {
		name string
		wait time.Duration
		want string
	}{
		{"unlisted", 10, ""},
		{"unlisted", 11, "isn't a known failure"},
		{"listed", 10, "passes now"},
		{"listed", 15, ""},
		{"listed", 16, "worse"},
		{"lucky", 10, ""},
		{"lucky", 15, ""},
		{"lucky", 16, "worse"},
		{"only luck", 15, ""},
		{"only luck", 16, "worse"},
		{"left over", 11, "isn't a known failure"},
	} {
		got := finding{during, []time.Duration{c.wait}, 10}.verdict(c.name, known)
		if !strings.Contains(got, c.want) || (c.want == "" && got != "") {
			t.Errorf("%s with a wait of %d: the verdict is %q, want %q", c.name, c.wait, got, c.want)
		}
	}
}
