package cronspec

import "time"

// Next returns the first time after a given one, in UTC.
func (s *Spec) Next(after time.Time) time.Time {
	if s.every > 0 {
		return time.Unix(s.nextOfInterval(after.Unix()+1), 0).UTC()
	}
	return time.Unix(s.nextInZone(after.Unix()+1), 0).UTC()
}

// Latest returns the last time between after and now. It can be now, and is zero if there is none.
func (s *Spec) Latest(after, now time.Time) time.Time {
	if s.Next(after).After(now) {
		return time.Time{}
	}
	// The bisection keeps a long outage cheap. A time follows low, and none follows high.
	low, high := after.Unix(), now.Unix()
	for high-low > 1 {
		if middle := low + (high-low)/2; s.Next(time.Unix(middle, 0)).After(now) {
			high = middle
		} else {
			low = middle
		}
	}
	return s.Next(time.Unix(low, 0))
}

// maxZoneShift is how far two versions of the zone files can be apart. It is nearly always one hour.
const maxZoneShift = 2 * time.Hour

// OwnTime returns the time that a stored one stands for in this process. The two differ if the process that stored it has
// other zone files, so that its 06:00 is our 05:00 or 07:00. The stored time must come from the same spec, because one
// from another spec would be mistaken for the nearest of ours.
//
// If two of our times are equally near, it returns the earlier one, because firing twice is better than losing a time.
func (s *Spec) OwnTime(stored time.Time) time.Time {
	if s.zone == time.UTC || stored.IsZero() {
		return stored
	}
	later := s.Next(stored.Add(-time.Second))
	distance := later.Sub(stored)
	if distance <= 0 {
		return stored
	}
	earliest := stored.Add(-min(distance, maxZoneShift))
	if earlier := s.Latest(earliest.Add(-time.Second), stored); !earlier.IsZero() {
		return earlier
	}
	if distance <= maxZoneShift {
		return later
	}
	return stored
}

// nextInZone returns the first time that is not before from. Both are Unix times.
//
// The library steps through the hours of a zone. So it omits a daily 02:30 in spring, and returns it
// twice in autumn. Here it only matches readings of the wall clock, for one offset after the other.
func (s *Spec) nextInZone(from int64) int64 {
	const allHours = 1<<24 - 1
	hourly := s.line != nil && s.line.Hour&allHours == allHours // such a line also fires in a repeated hour
	for {
		local := time.Unix(from, 0).In(s.zone)
		start, end := local.ZoneBounds()
		offset := offsetOf(local)
		wall := from + offset
		if !hourly && !start.IsZero() {
			reached := start.Unix() + offsetOf(start.Add(-time.Second)) // by the wall clock, before it was changed
			if from == start.Unix() || wall < reached {
				wall = reached
			}
		}
		at := max(s.match(wall).Unix()-offset, from) // a skipped time fires at the change
		if end.IsZero() || at < end.Unix() {
			return at
		}
		if end.Unix() > from {
			from = end.Unix()
		} else if at < from+day { // on the last day of a leap year, ZoneBounds can return an end in the past
			return at
		} else {
			from += day
		}
	}
}

const day = 24 * 60 * 60

func offsetOf(t time.Time) int64 {
	_, offset := t.Zone()
	return int64(offset)
}

// match returns the first reading of the wall clock that matches the spec, beginning with wall. It is zero if there is none.
func (s *Spec) match(wall int64) time.Time {
	if s.every > 0 {
		return time.Unix(s.stepFrom(s.start, wall), 0)
	}
	next := s.matchLine(wall)
	for s.isBeforeLastDay(next) {
		next = s.matchLine(next.Truncate(24*time.Hour).Unix() + day)
	}
	return next
}

// isBeforeLastDay reports whether the library has only matched a day because it is the last one of other months.
func (s *Spec) isBeforeLastDay(t time.Time) bool {
	weekdayIsEnough := s.line.Dom&bothDaysBit == 0 && s.line.Dow&(1<<t.Weekday()) != 0
	return s.onlyLast&(1<<t.Day()) != 0 && t.AddDate(0, 0, 1).Day() != 1 && !weekdayIsEnough
}

// matchLine asks the library repeatedly, because that searches five years, and a Monday on 29 February can be 40 away.
func (s *Spec) matchLine(wall int64) time.Time {
	after := time.Unix(wall-1, 0).UTC()
	for years := 0; years < 40; years += 4 {
		if next := s.line.Next(after.AddDate(years, 0, 0)); !next.IsZero() {
			return next
		}
	}
	return time.Time{}
}
