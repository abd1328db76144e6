package parse

import (
	"maps"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/spellings"
)

func check[T comparable](t *testing.T, read func(string) (T, error), kind spellings.Kind[T]) {
	t.Helper()
	for text, want := range kind.Right {
		if got, err := read(text); err != nil || got != want {
			t.Errorf("%q is %v, %v; want %v", text, got, err, want)
		}
	}
	wrong := map[string]string{"": "", "secret": "", "NaN": "", "Inf": "", strings.Repeat("1", 1<<20): ""}
	maps.Copy(wrong, kind.Wrong)
	for text, want := range wrong {
		if got, err := read(text); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%.80q is %v, %v; want an error with %q", text, got, err, want)
		}
	}
}

func TestSpellings(t *testing.T) {
	t.Parallel()
	check(t, Duration, spellings.Durations)
	check(t, Time, spellings.Times)
	check(t, Rate, spellings.Rates)
	check(t, Int, spellings.Counts)
	check(t, Share, spellings.Shares)
	check(t, Bool, spellings.Booleans)
	check(t, Duration, spellings.Kind[time.Duration]{
		Right: map[string]time.Duration{"0": 0, "0d": 0, "-2d": -2 * day, "010d": 10 * day, "00:05:00": 5 * time.Minute, "-36:00:00": -36 * time.Hour},
		Wrong: map[string]string{"05:00": "write", "d": "write", "P": "write", "1m (2m)": "write", "1.2.03:00:00": "write", "1h 0": "write"},
	})
}

func TestSince(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 12, 17, 6, 41, 36, 0, time.UTC)
	check(t, func(text string) (string, error) {
		at, err := Since(text, now)
		return at.Format(time.DateTime), err
	}, spellings.Kind[string]{
		Right: map[string]string{
			"90m": "2026-12-17 05:11:36", "2 days ago": "2026-12-15 06:41:36", "06:33": "2026-12-17 06:33:00", "06:33:47 UTC": "2026-12-17 06:33:47",
			"22:00": "2026-12-16 22:00:00", "00:30+02:00": "2026-12-16 22:30:00", "23:00-05": "2026-12-17 04:00:00", "2026-12-16 UTC": "2026-12-16 00:00:00",
		},
		Wrong: map[string]string{"-1h": "above 0", "0s": "above 0", "25:00": "write", "UTC": "write", "30": "unit", "1772616600": "2026-12-"},
	})
}

func TestRetryAfter(t *testing.T) {
	t.Parallel()
	const none = -1
	for text, want := range map[string]time.Duration{
		"120": 2 * time.Minute, "0": 0, "1.5": 1500 * time.Millisecond, "60.000": time.Minute, "60s": time.Minute, `"60"`: time.Minute,
		"120, 120": 2 * time.Minute, "120,120": 2 * time.Minute, "60;w=1": time.Minute, "00:01:00": time.Minute,
		"1772616660": time.Minute, "1772616660000": time.Minute, "1772616000": 0, "99999999999999999999": math.MaxInt64,
		"Wed, 4 Mar 2026 09:31:00 UTC": time.Minute, "Wed, 04 Mar 2026 10:31:00 +0100": time.Minute, "2026-03-04T09:31:00.000Z": time.Minute,
		"Wed, 04 Mar 2026 09:31:00 GMT, Wed, 04 Mar 2026 09:31:00 GMT": time.Minute, "Wednesday, 04-Mar-26 09:31:00 UTC": time.Minute,
		"": none, "-1": none, "1e9": none, "soon": none,
	} {
		// The server's clock counts if it sends a Date.
		for date, now := range map[string]time.Time{"": spellings.Moment, "Wed, 04 Mar 2026 09:30:00 GMT": spellings.Moment.Add(time.Hour)} {
			if got, ok := RetryAfter(text, date, now); ok != (want != none) || got != max(0, want) {
				t.Errorf("%q at %q is %s, %t; want %s", text, date, got, ok, want)
			}
		}
	}
}
