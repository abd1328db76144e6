package cronspec

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"
)

// onlyZones hides the other zones from Parse, wherever Go would find them. Its test can't run in parallel.
func onlyZones(t *testing.T, exists func(name string) bool) {
	t.Cleanup(func() { loadLocation = time.LoadLocation })
	loadLocation = func(name string) (*time.Location, error) {
		if !exists(name) {
			return nil, errors.New("unknown time zone " + name)
		}
		return time.LoadLocation(name)
	}
}

// testdata/chrome.txt has the result of Intl.supportedValuesOf("timeZone"). A * marks the names that aren't in zone.tab,
// and which a machine therefore may not have.
func TestZonesOfBrowsers(t *testing.T) {
	list, err := os.ReadFile("testdata/chrome.txt")
	if err != nil {
		t.Fatal(err)
	}
	names := strings.Fields(strings.ReplaceAll(string(list), "*", ""))
	onlyZones(t, func(name string) bool { return !strings.Contains(string(list), "*"+name+"\n") })
	for _, name := range names {
		wantZone(t, name)
	}

	onlyZones(t, func(name string) bool { return name != "Europe/Kyiv" && name != "America/Nuuk" })
	wantZone(t, "Europe/Kyiv")
	wantZone(t, "America/Nuuk")
}

func wantZone(t *testing.T, name string) {
	t.Helper()
	text := "CRON_TZ=" + name + " 0 12 1 1,7 *"
	spec, err := Parse(text)
	zone, missing := time.LoadLocation(name)
	if err != nil || missing != nil {
		t.Errorf("%s: %v", name, errors.Join(err, missing))
		return
	}
	for _, month := range []time.Month{time.January, time.July} {
		want := time.Date(2027, month, 1, 12, 0, 0, 0, zone)
		if got := spec.Next(want.AddDate(0, -1, 0)); !got.Equal(want) || spec.String() != text {
			t.Errorf("%s fires at %s, want %s", spec, got, want)
		}
	}
}

func TestMachineWithoutZoneFiles(t *testing.T) {
	if _, err := Parse("CRON_TZ=Mars/Base @daily"); err == nil || errors.Is(err, ErrNoZoneFiles) {
		t.Errorf("a misspelled zone returns %v", err)
	}
	onlyZones(t, func(name string) bool { return name == "UTC" })
	if _, err := Parse("CRON_TZ=Asia/Tokyo @daily"); !errors.Is(err, ErrNoZoneFiles) {
		t.Errorf("a correct zone returns %v", err)
	}
}
