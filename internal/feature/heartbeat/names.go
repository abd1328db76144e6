package heartbeat

import (
	"maps"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/store"
)

const (
	patience  = 10 * time.Minute // longest rolling deployment
	repeatGap = time.Hour        // between two equal log lines
)

// SharedName is the name of a subscriber that two services use. Each event then reaches only one of them.
type SharedName struct {
	Receiver string
	Relays   [2]store.Process
	Since    time.Time
}

// SharedNames finds the subscribers that two running relays declare with different lanes, or with no event in common.
// A deployment can cause that too. So two releases of one service count only when a deployment should be over.
func SharedNames(all []store.Process, now time.Time) (found []SharedName) {
	relays := slices.DeleteFunc(slices.Clone(all), func(p store.Process) bool {
		return len(subscribersOf(p)) == 0 || now.Sub(p.SeenAt) > Alive
	})
	for i, a := range relays {
		for _, b := range relays[:i] {
			since := clock.Latest(a.StartedAt, b.StartedAt)
			for _, name := range slices.Sorted(maps.Keys(subscribersOf(a))) {
				ofA, ofB := subscribersOf(a)[name], subscribersOf(b)[name]
				overlap := includesAny(ofA, ofB) || includesAny(ofB, ofA)
				differs := ofB != nil && (!slices.Equal(a.Lanes, b.Lanes) || !overlap)
				if differs && (!areReleases(a, b, name) || now.Sub(since) >= patience) {
					found = append(found, SharedName{name, [2]store.Process{b, a}, since})
				}
			}
		}
	}
	return found
}

func subscribersOf(p store.Process) map[string][]string {
	if p.Queue == nil {
		return nil
	}
	return p.Queue.Subscribers
}

func includesAny(patterns, events []string) bool {
	return slices.ContainsFunc(events, func(event string) bool { return stored.Includes(patterns, event) })
}

// areReleases reports whether two relays are versions of one program, or have another receiver than name in common.
func areReleases(a, b store.Process, name string) bool {
	inBoth := func(key string) bool {
		return key != name && !stored.OfOutbox(key) && slices.Contains(b.Receivers, key)
	}
	return (a.Queue.Program == b.Queue.Program && a.Version != b.Version) || slices.ContainsFunc(a.Receivers, inBoth)
}

// checkNames warns once an hour if the process with an id has a SharedName.
func (h *heartbeat) checkNames(id string, all []store.Process) {
	h.compared = true
	isOwn := func(p store.Process) bool { return p.ID == id }
	i := slices.IndexFunc(all, isOwn)
	if i < 0 || time.Since(h.warnedAt) < repeatGap {
		return
	}
	for _, shared := range SharedNames(all, all[i].SeenAt) {
		if slices.ContainsFunc(shared.Relays[:], isOwn) {
			h.warnedAt = time.Now()
			h.log.Warn("two services use one name for a subscriber, so each event reaches only one of them: rename one",
				"receiver", shared.Receiver, "relay", shared.Relays[0].ID, "other_relay", shared.Relays[1].ID)
			return
		}
	}
}
