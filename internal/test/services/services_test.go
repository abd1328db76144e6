package services

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestLaneName(t *testing.T) {
	t.Parallel()
	valid := regexp.MustCompile(`^[a-z0-9]+([-_][a-z0-9]+)*$`)
	for test, want := range map[string]string{
		"TestRelay":                    "testrelay",
		"TestRelay/two lanes#01":       "testrelay-two-lanes-01",
		"Test_Under__scores_":          "test-under-scores",
		"TestÜber":                     "test-ber",
		"/":                            "test",
		strings.Repeat("a", 39) + "/b": strings.Repeat("a", 39),
	} {
		if got := laneName(test); got != want || !valid.MatchString(got) {
			t.Errorf("laneName(%q) = %q, want %q", test, got, want)
		}
	}
}

func TestAbandoned(t *testing.T) {
	t.Parallel()
	name := fresh()
	if !regexp.MustCompile(`^[a-z0-9_]{20,40}$`).MatchString(name) {
		t.Errorf("fresh() = %q", name)
	}
	now := time.Now()
	for _, c := range []struct {
		name string
		at   time.Time
		want bool
	}{
		{name, now, false},
		{name, now.Add(leftover - time.Minute), false},
		{name, now.Add(leftover + time.Minute), true},
		{"postgres", now.Add(1000 * time.Hour), false},
		{prefix + "thing", now.Add(1000 * time.Hour), false},
		{prefix + "no-time_x", now.Add(1000 * time.Hour), false},
	} {
		if got := abandoned(prefix, c.name, c.at); got != c.want {
			t.Errorf("abandoned(%q) after %v = %v", c.name, c.at.Sub(now), got)
		}
	}
}
