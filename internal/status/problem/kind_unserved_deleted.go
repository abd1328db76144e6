package problem

import (
	"fmt"
	"slices"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/subscription"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/read"
)

func mayBeDeleted(s *read.State, r *read.Receiver) bool {
	return !s.Declares(r.Key) && !stored.OfOutbox(r.Key) && (s.IsOlder(r.UnplannedSince, read.RestartTime) || s.Owes(r, read.RestartTime))
}

// ifDeleted adds to a finding what to do if one of its receivers has been deleted on purpose, and what is waiting for that.
func ifDeleted(s *read.State, f Finding, waiting []*read.Receiver) Finding {
	i := slices.IndexFunc(waiting, func(r *read.Receiver) bool { return mayBeDeleted(s, r) })
	if i < 0 {
		return f
	}
	key := waiting[i].Key
	f.Otherwise = whatIfDeleted(s, unmatchedRows.In(s).Known, key)
	f.Details = append(f.Details, "While "+key+" is missing, its batches can't finish, and its events can't be deleted, even with Keep or Delete.")
	return f
}

// whatIfDeleted names Rename first if a running receiver may do the same job, because a removal would lose the waiting events.
func whatIfDeleted(s *read.State, known *subscription.Subscribers, key string) string {
	records, own := known.Records, known.Records.Receiver(key)
	if i := slices.IndexFunc(records.Linked(key), s.Declares); i >= 0 {
		return fmt.Sprintf("%[1]s is another name of %[2]s. If a rollback has left it behind, add Rename(%[1]q, %[2]q) to the program, "+
			"or with release 0.15.0 run `%[3]s`", key, records.Linked(key)[i], unsubscribe(key))
	}
	text := "If you have deleted " + key + " on purpose, "
	if _, _, hasActed := records.Removal(key); !hasActed && own != nil && !own.Parked {
		text += fmt.Sprintf("add Remove(%q) to its program (removed: in a receivers file), or ", key)
	}
	text += "run `bridge remove" + command.LastArgument(key) + "`"
	for _, other := range records.Receivers {
		isShared := func(event string) bool { return slices.Contains(known.EventsOf(other.Name), event) }
		if own != nil && other.Lane == own.Lane && records.Same(other.Service, own.Service) && records.IsOlder(key, other.Name) &&
			s.Declares(other.Name) && slices.ContainsFunc(known.EventsOf(key), isShared) {
			return fmt.Sprintf("If %[2]s has taken over its job, add Rename(%[1]q, %[2]q), which runs only what it has missed. ",
				key, other.Name) + text
		}
	}
	return text
}
