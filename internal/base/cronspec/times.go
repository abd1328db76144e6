package cronspec

import "time"

// Next returns the first time after a given one, in UTC. Intervals count from 1970, so that all
// processes find the same times.
func (s *Spec) Next(after time.Time) time.Time {
	if s.every > 0 {
		return time.Unix((after.Unix()/s.every+1)*s.every, 0).UTC()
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

// nextInZone returns the first time that is not before from. Both are Unix times.
//
// The library steps through the hours of a zone. So it omits a daily 02:30 in spring, and returns it
// twice in autumn. Here it only matches readings of the wall clock, for one offset after the other.
func (s *Spec) nextInZone(from int64) int64 {
	const allHours = 1<<24 - 1
	hourly := s.line.Hour&allHours == allHours // such a line also fires in a repeated hour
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

// match returns the first reading of the wall clock that matches the line, beginning with wall. It is
// zero if there is none. The library searches five years, and a Monday on 29 February can be 40 away.
func (s *Spec) match(wall int64) time.Time {
	after := time.Unix(wall-1, 0).UTC()
	for years := 0; years < 40; years += 4 {
		if next := s.line.Next(after.AddDate(years, 0, 0)); !next.IsZero() {
			return next
		}
	}
	return time.Time{}
}
