package cronspec_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/robfig/cron/v3"

	"github.com/waybill-go/waybill/internal/base/cronspec"
)

// firstTimes returns the first times of 2027, which begins with a Friday.
func firstTimes(next func(time.Time) time.Time, count int) (times []string) {
	at := time.Date(2026, 12, 31, 23, 59, 59, 0, time.UTC)
	for range count {
		at = next(at)
		times = append(times, at.Format(layout))
	}
	return times
}

func TestFormsOfCron(t *testing.T) {
	t.Parallel()
	for text, plain := range map[string]string{
		"47 6\t* * 7":          "47 6 * * 0",
		"0 0 * * 6-7":          "0 0 * * 0,6",
		"0 0 * * 0-7":          "0 0 * * *",
		"0 0 * * 1-7/2":        "0 0 * * 0,1,3,5",
		"0 0 * * 7-7":          "0 0 * * 0",
		"0 0 * * */7":          "0 0 * * 0",
		"0 0 * * sat-sun":      "0 0 * * 0,6",
		"0 0 * * FRI-Mon":      "0 0 * * 0,1,5,6",
		"0 0 * * Monday,tues":  "0 0 * * 1,2",
		"0 0 1 November-feb *": "0 0 1 1,2,11,12 *",
		"0 22-2 * * *":         "0 0,1,2,22,23 * * *",
		"50-10/7 0 * * *":      "4,50,57 0 * * *",
		"0 0 30-2 * *":         "0 0 1,2,30,31 * *",
		"05 008 01 09 07":      "5 8 1 9 0",
		"0 0 13 * 7":           "0 0 13 * 0",
		"7~7 0 * * *":          "7 0 * * *",
		"@midnight":            "0 0 * * *",
		"@annually":            "0 0 1 1 *",
		"@Weekly":              "0 0 * * 0",
	} {
		want, err := cron.ParseStandard("TZ=UTC " + plain)
		if err != nil {
			t.Fatal(err)
		}
		spec := parse(t, text)
		if got := firstTimes(spec.Next, 40); !slices.Equal(got, firstTimes(want.Next, 40)) || spec.Warnings != nil {
			t.Errorf("%q fires at %s, and not like %q; warnings: %q", text, got[:4], plain, spec.Warnings)
		}
	}
}

func TestBothFieldsOfDays(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"0 0 */2 * 7":        "2027-01-03 2027-01-17 2027-01-31 2027-02-07", // as in cron
		"0 0 */40,1-7 * mon": "2027-01-04 2027-02-01 2027-03-01 2027-04-05", // cron's form for the first Monday
		"0 0 1-7 * mon&":     "2027-01-04 2027-02-01 2027-03-01 2027-04-05",
		"0 0 29 2 mon&":      "2044-02-29 2072-02-29 2112-02-29 2140-02-29",
	} {
		if got := days(parse(t, text)); got != want {
			t.Errorf("%q fires on %s, want %s", text, got, want)
		}
	}
}

func days(spec *cronspec.Spec) string {
	return strings.ReplaceAll(strings.Join(firstTimes(spec.Next, 4), " "), "T00:00", "")
}

// Such a line keeps the days that it had in earlier releases. The two forms in its warning have no warning.
func TestLinesWithTwoMeaningsWarn(t *testing.T) {
	t.Parallel()
	const (
		oddOrMonday  = "2027-01-01 2027-01-03 2027-01-04 2027-01-05"
		oddMondays   = "2027-01-11 2027-01-25 2027-02-01 2027-02-15"
		firstSundays = "2027-01-03 2027-02-07 2027-03-07 2027-04-04"
		daily        = "2027-01-01 2027-01-02 2027-01-03 2027-01-04"
		mondays      = "2027-01-04 2027-01-11 2027-01-18 2027-01-25"
	)
	for text, want := range map[string]struct{ own, either, both string }{
		"0 0 */2 * 1":        {oddOrMonday, oddOrMonday, oddMondays},
		"TZ=UTC 0 0 */2 * 1": {oddOrMonday, oddOrMonday, oddMondays},
		"0 0 1-7 * */7":      {daily, daily, firstSundays},
		"0 0 1,* * mon":      {mondays, daily, mondays},
	} {
		spec := parse(t, text)
		if got := days(spec); got != want.own || spec.String() != text {
			t.Errorf("%q is %q and fires on %s, want %s", text, spec, got, want.own)
		}
		forms := regexp.MustCompile(`as in Asynq: write '(.*)' if either .* '(.*)' if both`).
			FindStringSubmatch(strings.Join(spec.Warnings, "\n"))
		if forms == nil {
			t.Fatalf("%q has the warnings %q", text, spec.Warnings)
		}
		for form, want := range map[string]string{forms[1]: want.either, forms[2]: want.both} {
			advised := parse(t, form)
			if got := days(advised); got != want || advised.Warnings != nil || form[:3] != text[:3] {
				t.Errorf("%q fires on %s, want %s; warnings: %q", form, got, want, advised.Warnings)
			}
		}
	}
}

func TestLongStepFiresAsInCronAndWarns(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"*/90 * * * *", "*/9223372036854775807 * * * *"} {
		spec := parse(t, text)
		if got := firstTimes(spec.Next, 3); !slices.Equal(got, firstTimes(parse(t, "@hourly").Next, 3)) {
			t.Errorf("%q fires at %s", text, got)
		}
		if len(spec.Warnings) != 1 || !strings.Contains(spec.Warnings[0], "@every 90m") {
			t.Errorf("%q has the warnings %q", text, spec.Warnings)
		}
	}
}

// The values must never change, because two releases can run side by side.
func TestRandomValuesAreTheSameEverywhere(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"~ 3 * * *":       "2027-01-01T03:39 2027-01-02T03:39",
		"10~20 ~5 * * *":  "2027-01-01T03:10 2027-01-02T03:10",
		"0~59/30 3 * * *": "2027-01-01T03:04 2027-01-01T03:34",
	} {
		if got := strings.Join(firstTimes(parse(t, text).Next, 2), " "); got != want {
			t.Errorf("%q fires at %s, want %s", text, got, want)
		}
	}
}

// Asynq and earlier releases read lines with the library. Those lines must keep their times.
func FuzzLinesOfTheLibrary(f *testing.F) {
	for _, text := range []string{
		"0 0 */2 * 1", "0 0 ? * 1/2", "+5 3/+4 */1 * MON-fri", "*-5/7 0 1,? jan/3 sun", "0 0 1-31 * 0-6/3", "@monthly",
	} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		library, err := cron.ParseStandard("TZ=UTC " + text)
		if _, isLine := library.(*cron.SpecSchedule); err != nil || !isLine {
			return
		}
		spec, err := cronspec.Parse(text)
		switch {
		case err != nil && !alwaysRefused.MatchString(err.Error()):
			t.Errorf("%q: %v", text, err)
		case err != nil || strings.Contains(strings.Join(spec.Warnings, ""), "as in cron"):
		case !slices.Equal(firstTimes(spec.Next, 12), firstTimes(library.Next, 12)):
			t.Errorf("%q fires at %s, want %s", text, firstTimes(spec.Next, 12), firstTimes(library.Next, 12))
		}
	})
}

var alwaysRefused = regexp.MustCompile("list is empty|never occurs|ASCII|the limit is")
