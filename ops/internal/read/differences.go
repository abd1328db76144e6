package read

import (
	"cmp"
	"slices"
	"strings"

	"github.com/waybill-go/waybill/internal/engine/heartbeat"
	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/ops/internal/phrase"
	"github.com/waybill-go/waybill/store"
)

// differences says how the receivers of each process differ from the usual ones, by id. Only its own program
// declares a subscriber, so a process that differs only in subscribers is compared with its own kind.
func (b *Backlog) differences() map[string]string {
	byID := map[string]string{}
	usual := b.usual(b.Processes)
	for _, process := range b.Processes {
		if process.Digest == usual.Digest {
			continue
		}
		var parts []string
		lacks, adds := heartbeat.Difference(usual.Receivers, process.Receivers)
		if lacks = b.withoutSubscribers(lacks); len(lacks) > 0 {
			parts = append(parts, "lacks "+phrase.List(lacks))
		}
		if adds = b.withoutSubscribers(adds); len(adds) > 0 {
			parts = append(parts, "adds "+phrase.List(adds))
		}
		if len(parts) == 0 && process.Digest != b.usual(b.withReceiversOf(process)).Digest {
			parts = append(parts, "has other options")
		}
		byID[process.ID] = strings.Join(parts, ", ")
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
	if len(steady) == 0 {
		return store.Process{}
	}
	count := map[string]int{}
	for _, process := range steady {
		count[process.Digest]++
	}
	return slices.MaxFunc(steady, func(a, b store.Process) int {
		return cmp.Or(count[a.Digest]-count[b.Digest], a.StartedAt.Compare(b.StartedAt)) // a release replaces older ones
	})
}

// withReceiversOf returns the running processes that declare the same receivers as one of them.
func (b *Backlog) withReceiversOf(process store.Process) []store.Process {
	return Where(b.Processes, func(other store.Process) bool {
		lacks, adds := heartbeat.Difference(process.Receivers, other.Receivers)
		return len(lacks)+len(adds) == 0
	})
}

func (b *Backlog) withoutSubscribers(keys []string) []string {
	return Where(keys, func(key string) bool {
		return !slices.ContainsFunc(b.Subscriptions, func(s port.Subscription) bool {
			return b.Renames.Current(s.Receiver) == b.Renames.Current(key)
		})
	})
}
