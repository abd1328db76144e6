package subscription

import (
	"encoding/json"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// columns are what ScanRow reads.
const columns = `receiver, revision, lane, events, since, served_at, ended`

// Row is a row of table subscription.
type Row struct {
	receiver, lane  string
	revision        int64
	names           []string             // the keys of events, sorted; a slice is quicker for Fire
	events          map[string]time.Time // since when a release lacks the name or pattern, or the zero time
	since, servedAt time.Time
	ended           bool
}

// ScanRow reads a row of the table.
func ScanRow(r scan.Row, s *Row) error {
	var events []byte
	err := r.Scan(&s.receiver, &s.revision, &s.lane, &events, scan.Time(&s.since), scan.Time(&s.servedAt), &s.ended)
	_ = json.Unmarshal(events, &s.events) // a row that was changed by hand must not fail each Fire
	s.names = slices.Sorted(maps.Keys(s.events))
	return err
}

// isActive is also false for a row without events, which release 0.15.0 can write.
func (s *Row) isActive() bool { return !s.ended && len(s.names) > 0 }

func (s *Row) includes(event string) bool { return stored.Includes(s.names, event) }

// lacksEventOf reports whether another release has confirmed the row without an event of this one.
func (s *Row) lacksEventOf(receiver *waybill.Receiver) bool {
	lacked := func(name string) bool { return !s.events[name].IsZero() }
	return lacked(receiver.Event) || slices.ContainsFunc(receiver.Events, lacked)
}

// servedEvery is how often a row is written without a change. Each Fire reads the old versions of all rows.
const servedEvery = time.Hour

// servedBy returns the row after a relay has confirmed it with its own declaration.
func (s Row) servedBy(receiver *waybill.Receiver, now time.Time) Row {
	served := s
	served.lane = receiver.Lane
	served.servedAt = now
	served.events = map[string]time.Time{}
	for name, lackedSince := range s.events {
		if lackedSince.IsZero() {
			lackedSince = now
		}
		if now.Sub(lackedSince) < owners.LackedFor {
			served.events[name] = lackedSince
		}
	}
	for _, name := range append([]string{receiver.Event}, receiver.Events...) {
		served.events[name] = time.Time{}
	}
	if served.lane != s.lane || !maps.EqualFunc(served.events, s.events, time.Time.Equal) {
		served.revision = newRevision()
	}
	return served
}

// newRevision is random, so that the sum of all revisions changes even if rows are deleted or restored.
func newRevision() int64 { return 1 + rand.Int64N(math.MaxInt32) }

// ownRows returns the rows that a receiver with these keys serves. A renamed receiver serves the rows of all
// its keys, so that the releases before and after it find each event under the key that they know.
func ownRows(all []Row, keys []string, now time.Time, starting bool) (own []Row) {
	fresh := Row{receiver: keys[0], since: now}
	isActive, hasEnded := false, false
	for _, s := range all {
		if !slices.Contains(keys, s.receiver) {
			continue
		}
		if s.receiver == fresh.receiver {
			fresh.revision = s.revision
			isActive = s.isActive()
		}
		if !s.isActive() {
			hasEnded = true
		} else {
			own = append(own, s)
		}
	}
	if !isActive && (starting || !hasEnded) {
		own = append(own, fresh)
	}
	return own
}

func (s Row) args() named.Args {
	events, _ := json.Marshal(s.events) // cannot fail on the times of a clock
	return named.Args{
		"receiver":  s.receiver,
		"revision":  s.revision,
		"lane":      s.lane,
		"events":    string(events),
		"since":     s.since,
		"served_at": s.servedAt,
	}
}
