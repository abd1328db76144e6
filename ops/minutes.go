package ops

import "time"

// Minute is what a receiver did in one minute.
type Minute struct {
	At     time.Time `json:"at"`
	In     int64     `json:"in"`     // deliveries that arrived
	Done   int64     `json:"done"`   // deliveries that succeeded
	Failed int64     `json:"failed"` // deliveries that failed for good
	Errors int64     `json:"errors"` // failed attempts
	Owed   int64     `json:"owed"`
}

// LastHour returns the last 60 minutes of a receiver, oldest first. The last one is not over yet.
func (r *Report) LastHour(receiver *Receiver) []Minute {
	begin := r.At.Truncate(time.Minute).Add(-59 * time.Minute)
	hour := make([]Minute, 60)
	for i := range hour {
		hour[i].At = begin.Add(time.Duration(i) * time.Minute)
	}
	var owed int64
	known := false // whether an earlier minute has counted them
	for _, tally := range receiver.tallies {
		i := int(tally.Minute.Sub(begin) / time.Minute)
		grown := int64(0)
		if tally.Owed >= 0 { // relays counted the deliveries
			if known {
				grown = tally.Owed - owed
			}
			owed, known = tally.Owed, true
		}
		if i < 0 || i >= len(hour) || tally.Minute.Before(begin) {
			continue
		}
		hour[i] = Minute{
			At: tally.Minute, In: max(0, tally.Succeeded+tally.Failed+grown), Done: tally.Succeeded,
			Failed: tally.Failed, Errors: tally.Failed + tally.Retried, Owed: owed,
		}
	}
	return hour
}
