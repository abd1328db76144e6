package cronspec_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// wallClock finds times the slow way, by reading a zone's clock every quarter of an hour. It shares nothing with Next.
type wallClock struct {
	first   time.Time
	highest []int64 // the highest reading so far, as if it were in UTC
}

const quarter = 15 * time.Minute

func watch(zone *time.Location, from, until time.Time) wallClock {
	c := wallClock{first: from}
	var highest int64
	for at := from; at.Before(until); at = at.Add(quarter) {
		_, offset := at.In(zone).Zone()
		highest = max(highest, at.Unix()+int64(offset))
		c.highest = append(c.highest, highest)
	}
	return c
}

// reaches returns when the clock first shows a reading, or jumps over it.
func (c wallClock) reaches(reading time.Time) time.Time {
	quarters, _ := slices.BinarySearch(c.highest, reading.Unix())
	return c.first.Add(time.Duration(quarters) * quarter)
}

// randomSpec returns a spec, and all of its times from the beginning of start's day until end.
func randomSpec(random *rand.Rand, clock wallClock, start, end time.Time) (text string, times []time.Time) {
	line := fmt.Sprintf("%d %d ", start.Minute(), start.Hour())
	from := start.Format(" from 2006-01-02 15:04")
	isLast := func(d time.Time) bool { return d.AddDate(0, 0, 1).Month() != d.Month() }
	date, weekday := 26+random.IntN(6), time.Weekday(random.IntN(7))
	days := []int{1, 1, 2, 7, 14, 30, 365}[random.IntN(7)]

	var fires func(day time.Time) bool
	switch random.IntN(8) {
	case 0:
		text, fires = line+"L * *", isLast
	case 1:
		text = line + fmt.Sprintf("%d,L 2,3,10,12 *", date)
		fires = func(d time.Time) bool {
			return (isLast(d) || d.Day() == date) && slices.Contains([]time.Month{2, 3, 10, 12}, d.Month())
		}
	case 2:
		text = line + fmt.Sprintf("L * %d", weekday)
		fires = func(d time.Time) bool { return isLast(d) || d.Weekday() == weekday }
	case 3:
		text = line + fmt.Sprintf("L * %d&", weekday)
		fires = func(d time.Time) bool { return isLast(d) && d.Weekday() == weekday }
	case 4:
		every := time.Duration(24*days+1+random.IntN(23)) * time.Hour
		for at := clock.reaches(start); at.Before(end); at = at.Add(every) {
			times = append(times, at)
		}
		return "@every " + every.String() + from, times
	default:
		text = fmt.Sprintf("@every %dd%s", days, from)
		fires = func(d time.Time) bool { return int(d.Sub(start).Hours())/24%days == 0 }
	}
	for day := start; day.Before(end); day = day.AddDate(0, 0, 1) {
		if fires(day) {
			times = append(times, clock.reaches(day))
		}
	}
	return text, slices.Compact(times) // the time of a skipped day can fall on that of the next one
}

func TestTimesOfTenYears(t *testing.T) {
	t.Parallel()
	for name, year := range map[string]int{
		"Europe/Berlin":       2027,
		"America/New_York":    2033, // zone files only list the changes until 2037
		"America/Santiago":    2027, // changes at midnight
		"America/Nuuk":        2022, // changes before midnight, and has moved by an hour
		"Africa/Casablanca":   2027, // changes for Ramadan
		"Antarctica/Troll":    2027, // changes by two hours
		"Australia/Lord_Howe": 2027, // changes by half an hour
		"Pacific/Chatham":     2027, // changes at 02:45
		"Pacific/Apia":        2010, // has skipped 30 December 2011
	} {
		zone, err := time.LoadLocation(name)
		if err != nil {
			t.Fatal(err)
		}
		first := time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC)
		end := first.AddDate(11, 0, 0)
		clock := watch(zone, first.AddDate(0, 0, -2), end.AddDate(0, 0, 2))
		changes := []time.Time{first}
		for range 2 {
			_, next := changes[len(changes)-1].In(zone).ZoneBounds()
			changes = append(changes, next)
		}
		random := rand.New(rand.NewPCG(uint64(year), uint64(len(name))))
		for range 30 {
			// The start is within two hours of a change of the clocks, or some days after that.
			near := changes[1+random.IntN(2)]
			start := utc(t, near.Format(layout)).Add(time.Duration(random.IntN(17)-8) * quarter)
			start = start.AddDate(0, 0, random.IntN(2)*random.IntN(14))
			text, times := randomSpec(random, clock, start, end)
			spec := parse(t, parse(t, "CRON_TZ="+name+" "+text).String())

			after := clock.reaches(start).Add(-time.Second)
			if text[0] == '@' {
				after = first.AddDate(-20, 0, 0) // nothing fires before the start
			}
			for i, want := range times {
				between := after.Add(time.Duration(random.Int64N(int64(want.Sub(after)))))
				for _, from := range []time.Time{after, between, want.Add(-time.Nanosecond)} {
					if got := spec.Next(from); !got.Equal(want) {
						t.Fatalf("%s: after %s comes %s, want %s", spec, from, got, want)
					}
				}
				if i%50 == 1 && !spec.Latest(first, between).Equal(after) {
					t.Fatalf("%s: the latest time at %s is %s, want %s", spec, between, spec.Latest(first, between), after)
				}
				after = want
			}
		}
	}
}

func TestOwnTime(t *testing.T) {
	t.Parallel()
	const tokyo = "CRON_TZ=Asia/Tokyo " // 15:00 is 06:00 UTC
	for _, c := range []struct{ spec, stored, want string }{
		{tokyo + "0 15 * * *", "06:00", "06:00"},
		{tokyo + "0 15 * * *", "05:00", "06:00"},
		{tokyo + "0 15 * * *", "07:00", "06:00"},
		{tokyo + "0 15 * * *", "05:30", "06:00"},
		{tokyo + "0 15 * * *", "03:00", "03:00"},
		{tokyo + "0 15 * * *", "09:00", "09:00"},
		{tokyo + "0 15,18 * * *", "08:00", "09:00"},
		{tokyo + "0 15,17 * * *", "07:00", "06:00"},
		{tokyo + "@every 14d from 2027-01-08 15:00", "05:00", "06:00"},
		{"0 6 * * *", "05:00", "05:00"},
	} {
		if got := parse(t, c.spec).OwnTime(utc(t, "2027-01-08T"+c.stored)); !got.Equal(utc(t, "2027-01-08T"+c.want)) {
			t.Errorf("%s: %s stands for %s, want %s", c.spec, c.stored, got, c.want)
		}
	}
}
