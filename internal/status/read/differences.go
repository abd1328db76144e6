package read

import (
	"cmp"
	"slices"
	"strings"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/heartbeat"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/store"
)

// differences says how the receivers of each process differ from the usual ones of its service, by id.
func (b *Backlog) differences() map[string]string {
	byID := map[string]string{}
	declaring := Where(b.Processes, func(p store.Process) bool { return !IsStock(p) })
	for _, process := range declaring {
		usual := b.usual(Where(declaring, func(p store.Process) bool { return IsSameService(p, process) }))
		if process.Digest == usual.Digest {
			continue
		}
		var parts []string
		if lacks := onlyIn(usual, process); len(lacks) > 0 {
			parts = append(parts, "lacks "+phrase.List(lacks))
		}
		if adds := onlyIn(process, usual); len(adds) > 0 {
			parts = append(parts, "adds "+phrase.List(adds))
		}
		byID[process.ID] = cmp.Or(strings.Join(parts, ", "), "has other options")
	}
	return byID
}

// usual returns a process with the most frequent declarations.
func (b *Backlog) usual(processes []store.Process) store.Process {
	steady := Where(processes, func(p store.Process) bool {
		return b.Age(p.StartedAt) >= heartbeat.Alive // a newer one can crash again and again
	})
	if len(steady) == 0 {
		steady = processes
	}
	count := map[string]int{}
	for _, process := range steady {
		count[process.Digest]++
	}
	return slices.MaxFunc(steady, func(a, b store.Process) int {
		return cmp.Or(count[a.Digest]-count[b.Digest], a.StartedAt.Compare(b.StartedAt)) // a release replaces older ones
	})
}

// onlyIn returns the receivers of a that b does not declare, except those of outboxes.
func onlyIn(a, b store.Process) []string {
	return Where(a.Receivers, func(key string) bool { return !stored.OfOutbox(key) && !slices.Contains(b.Receivers, key) })
}

// IsSameService reports whether two processes declare the same, or have a receiver in common as two releases do.
func IsSameService(a, b store.Process) bool {
	inBoth := func(key string) bool { return !stored.OfOutbox(key) && slices.Contains(b.Receivers, key) }
	return a.Digest == b.Digest || slices.ContainsFunc(a.Receivers, inBoth)
}
