package cronspec_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/waybill-go/waybill/internal/base/cronspec"
)

func parse(t *testing.T, text string) *cronspec.Spec {
	t.Helper()
	spec, err := cronspec.Parse(text)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return spec
}

const layout = "2006-01-02T15:04"

func utc(t *testing.T, text string) time.Time {
	t.Helper()
	at, err := time.Parse(layout, text)
	if err != nil {
		t.Fatal(err)
	}
	return at
}

// Berlin changes its clocks on 28 March and 31 October 2027, at 01:00 UTC.
func TestTimes(t *testing.T) {
	t.Parallel()
	const berlin = "CRON_TZ=Europe/Berlin "
	for _, c := range []struct{ name, spec, times string }{ // the first time is the start
		{"UTC", "0 6 * * 1-5", "2027-01-01T06:00 2027-01-04T06:00 2027-01-05T06:00"},
		{"name", "TZ=Asia/Kolkata @monthly", "2027-01-01T00:00 2027-01-31T18:30 2027-02-28T18:30"},
		{"interval", "@every 90m", "2027-01-01T00:10 2027-01-01T01:30 2027-01-01T03:00"},
		{"either day", "0 0 13 * fri", "2027-01-07T00:00 2027-01-08T00:00 2027-01-13T00:00"},
		{"leap days", "0 0 29 2 *", "2093-01-01T00:00 2096-02-29T00:00 2104-02-29T00:00"},
		{"end of a leap year", berlin + "0 12 * * *", "2040-12-30T00:00 2040-12-30T11:00 2040-12-31T11:00 2041-01-01T11:00"},
		{"months ahead", berlin + "0 12 1 7 *", "2040-12-31T05:00 2041-07-01T10:00 2042-07-01T10:00"},
		{"last day", "0 9 L * *", "2028-01-01T00:00 2028-01-31T09:00 2028-02-29T09:00 2028-03-31T09:00 2028-04-30T09:00"},
		{"last day in a list", "0 9 30,l * *", "2027-01-01T00:00 2027-01-30T09:00 2027-01-31T09:00 2027-02-28T09:00"},
		{"fortnight", berlin + "@every 14d from 2027-03-19 09:00", "2020-01-01T00:00 2027-03-19T08:00 2027-04-02T07:00"},
		{"hours from a start", berlin + "@every 12h from 2027-03-27 21:00", "2020-01-01T00:00 2027-03-27T20:00 2027-03-28T08:00"},
		{"distant start", berlin + "@every 100000d from 2199-12-31 09:00", "2027-01-01T00:00 2199-12-31T08:00 2473-10-15T07:00"},

		{"skipped 02:30", berlin + "30 2 * * *", "2027-03-27T00:00 2027-03-27T01:30 2027-03-28T01:00 2027-03-29T00:30"},
		{"repeated 02:30", berlin + "30 2 * * *", "2027-10-30T00:00 2027-10-30T00:30 2027-10-31T00:30 2027-11-01T01:30"},
		{"start in the repeated hour", berlin + "30 2 * * *", "2027-10-31T01:10 2027-11-01T01:30"},
		{"repeated 02:00", berlin + "0 2,3 * * *", "2027-10-30T23:00 2027-10-31T00:00 2027-10-31T02:00"},
		{"skipped times fire together", berlin + "0,30 2,3 * * *", "2027-03-28T00:00 2027-03-28T01:00 2027-03-28T01:30 2027-03-29T00:00"},
		{"hourly in spring", berlin + "30 * * * *", "2027-03-28T00:00 2027-03-28T00:30 2027-03-28T01:30 2027-03-28T02:30"},
		{"hourly in autumn", berlin + "30 * * * *", "2027-10-31T00:00 2027-10-31T00:30 2027-10-31T01:30 2027-10-31T02:30"},
		{"skipped midnight", "TZ=America/Sao_Paulo @daily", "2018-11-03T04:00 2018-11-04T03:00 2018-11-05T02:00"},
		{"half an hour", "TZ=Australia/Lord_Howe 15 2 * * *", "2027-10-02T00:00 2027-10-02T15:30 2027-10-03T15:15"},
		{"skipped day", "TZ=Pacific/Apia 0 6 * * *", "2011-12-29T00:00 2011-12-29T16:00 2011-12-30T10:00 2011-12-30T16:00"},
	} {
		spec, times := parse(t, c.spec), strings.Fields(c.times)
		for i, want := range times[1:] {
			after, want := utc(t, times[i]), utc(t, want)
			if got := spec.Next(after); !got.Equal(want) {
				t.Errorf("%s: after %s comes %s, want %s", c.name, after, got, want)
			}
			if got := spec.Latest(after, want.Add(-time.Microsecond)); !got.IsZero() {
				t.Errorf("%s: %s is due before %s", c.name, got, want)
			}
			if got := spec.Latest(utc(t, "2001-01-01T00:00"), want); !got.Equal(want) {
				t.Errorf("%s: the latest time is %s, want %s", c.name, got, want)
			}
		}
	}
}

func TestDailyTimesFireOnceEachDay(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"Europe/Berlin", "America/New_York", "America/Havana", "America/Santiago", "Australia/Lord_Howe", "Africa/Cairo"} {
		zone, err := time.LoadLocation(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, clock := range []string{"0 0", "30 0", "0 1", "45 1", "0 2", "30 2", "0 3", "30 23"} {
			spec := parse(t, fmt.Sprintf("CRON_TZ=%s %s * * *", name, clock))
			at := time.Date(2040, 1, 1, 0, 0, 0, 0, zone).Add(-time.Second)
			for day := range 366 {
				if at = spec.Next(at); at.In(zone).YearDay() != day+1 {
					t.Fatalf("%s: time %d is %s", spec, day+1, at.In(zone))
				}
			}
		}
	}
}

func TestText(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		" 0  6\t* * *\n": "0 6 * * *", "@every 60m": "@every 1h", "@every 1h 30m": "@every 1h30m", "@every 600s": "@every 10m",
		"@every 3610s": "@every 1h10s", "@every 10h": "@every 10h",
		"@every 1d": "@every 24h", "@every 2d 12h": "@every 60h", "0 0 * * Sat-7": "0 0 * * Sat-7",
		"TZ=Asia/Tokyo @every 336h  from 2027-01-08T9:00": "TZ=Asia/Tokyo @every 14d from 2027-01-08 09:00",
		"@every 1h 30m from 2027-01-08 09:00":             "@every 1h30m from 2027-01-08 09:00",
		"@daily" + strings.Repeat(" ", 2_000):             "@daily",
	} {
		if got := parse(t, text).String(); got != want || parse(t, got).String() != want {
			t.Errorf("%q is %q, want %q", text, got, want)
		}
	}
}

func TestMistakes(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"":                                     "write 5 fields instead of 0",
		"0 0 6 * * *":                          "write 5 fields instead of 6",
		"CRON_TZ=UTC":                          "write 5 fields instead of 0", // the library panics
		"TZ=UTC TZ=UTC":                        "write 5 fields instead of 1",
		"TZ=UTC TZ=UTC * * * *":                "minute: ",
		"47 6 * * 7 root backup":               "without seconds, a year or a command",
		"0 6 * * * Europe/Berlin":              "a time zone goes first",
		"0 6 * * * TZ=Asia/Tokyo":              "a time zone goes first",
		"0 6 * * * (Asia/Tokyo)":               "a time zone goes first",
		"Asia/Tokyo 0 6 * * *":                 "a time zone goes first",
		"@daily Asia/Tokyo":                    "a time zone goes first",
		"0 6 * * * CEST":                       "a time zone goes first, as in CRON_TZ=Europe/Berlin",
		"0 0 6 * * * Asia/Tokyo":               "a time zone goes first",
		"60 * * * *":                           `minute: "60" is not valid: write a number from 0 to 59`,
		"0 0 * * 8":                            "day of the week: \"8\" is not valid: write a number from 0 to 7, or a name such as sun",
		"0 0 * ju *":                           "a name such as jan",
		"0 1- * * *":                           "hour: \"\" is not valid",
		"H * * * *":                            "write a number from 0 to 59",
		"0 0 25-L * *":                         "is not valid",
		"0 0 * * L":                            "is not valid",
		"0 0 12 ? * 2":                         "not 2 as in Quartz",
		"0 0 12 ? * 2-6 *":                     "not 2 as in Quartz",
		"@every 1d from":                       "the start is not valid",
		"@every 1d from 2027-01-08":            "the start is not valid",
		"@every 1d from 2027-02-30 09:00":      "the start is not valid",
		"@every 1d from 0027-01-08 09:00":      "between 1970 and 2199",
		"@every 1d from 2207-01-08 09:00":      "between 1970 and 2199",
		"@every 1d from 2027-01-08T09:00Z":     "a time zone goes first",
		"@every from 2027-01-08 09:00":         "write the interval",
		"@every 999999d from 2027-01-08 09:00": "write the interval",
		"0 0 L-2 * *":                          "is not valid",
		"0 0 * * 5L":                           "is not valid",
		"0 0 15W * *":                          "is not valid",
		"0 0 * * 1#1":                          "is not valid",
		"0 0 * * &":                            "a value of the list is empty",
		", * * * *":                            "minute: a value of the list is empty",
		"*/0 * * * *":                          `minute: "0" is not a step`,
		"*/5m * * * *":                         `minute: "5m" is not a step`,
		"0 0 30 2 *":                           "never occurs",
		"0 0 31 4,6 *":                         "never occurs",
		"0 0 * * \x1b":                         "control characters",
		"@reboot":                              "isn't supported",
		"@nightly":                             "isn't supported",
		"@every":                               "write the interval with s, m, h or d",
		"@every 1mo":                           "write the interval with s, m, h or d",
		"@every 0s":                            "at least 1s",
		"@every -1h":                           "at least 1s",
		"@every 1.5s":                          "whole seconds",
		"TZ=UTC @every 1h":                     "an interval has no time zone",
		"CRON_TZ=Local @daily":                 "name the time zone",
		"CRON_TZ= @daily":                      "name the time zone",
		"CRON_TZ=Mars/Base @daily":             "is unknown: use a name such as Europe/Berlin",
		strings.Repeat("1,", 1_000):            "the limit is 1000",
	} {
		if _, err := cronspec.Parse(text); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%.30q: %v, want %q", text, err, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, text := range []string{"CRON_TZ=Europe/Berlin 30 2 * * *", "*/5 1-3,7 29 feb ?", "@every 1h", "~ 22-2 29 2 7&",
		"0 9 L 2 mon&", "TZ=Europe/Berlin @every 14d from 2027-01-08 09:00"} {
		f.Add(text, uint32(1_806_195_600))
	}
	f.Fuzz(func(t *testing.T, text string, seconds uint32) {
		spec, err := cronspec.Parse(text)
		if err != nil {
			return
		}
		now := time.Unix(int64(seconds), 0)
		next := parse(t, spec.String()).Next(now)
		if !next.After(now) || !spec.Latest(now, next).Equal(next) {
			t.Errorf("after %s comes %s, and the latest time is %s", now, next, spec.Latest(now, next))
		}
	})
}

// It counts the allocations of the whole process, so it can't run in parallel.
func TestHugeTextIsNotSplit(t *testing.T) {
	text := strings.Repeat("1 ", 5_000_000)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := cronspec.Parse(text)
	runtime.ReadMemStats(&after)
	if used := after.TotalAlloc - before.TotalAlloc; err == nil || used > uint64(len(text)) {
		t.Errorf("Parse has allocated %d bytes, and returns %v", used, err)
	}
}
