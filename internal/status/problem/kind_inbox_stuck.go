package problem

import (
	"fmt"
	"slices"
	"strings"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/inboxes"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

const InboxStuck Kind = "inbox_stuck"

var inboxStuckKind = definition{
	Kind:      InboxStuck,
	Meaning:   "No replica of a RabbitMQ Inbox can read its queue, or get past a message.",
	Reporters: []reporter{stoppedInboxes, failingInboxes},
	Remedy:    always("The messages are waiting in RabbitMQ. Remove the cause, and check that the problem clears:", command.WatchStatus),
}

func stoppedInboxes(s *read.State) (found []Finding) {
	for _, pause := range s.Pauses {
		reader, service := stored.ServiceIn(pause.Receiver)
		queue, isInbox := strings.CutPrefix(reader, stored.InboxReaderPrefix)
		if !isInbox {
			continue
		}
		found = append(found, Finding{
			Kind: InboxStuck, Receivers: []string{stored.InboxPrefix + queue}, Lane: pause.Lane, Since: pause.Since,
			What:    "the inbox of queue " + queue + " in the service " + service + " has stopped at a message",
			Details: []string{pause.Reason},
			Remedy: do("That message and the later ones are still in RabbitMQ. Once you have dealt with it, let the inbox go on:",
				read.Resume(pause)),
		})
	}
	return found
}

// failingInboxes has at most one finding for all replicas of an Inbox.
func failingInboxes(s *read.State) (found []Finding) {
	for n, first := range s.Inboxes {
		isReplica := func(other read.Inbox) bool { return other.Queue == first.Queue && other.Service == first.Service }
		receiver := stored.InboxPrefix + first.Queue
		isStopped := slices.ContainsFunc(s.Pauses, func(p store.Pause) bool {
			return p.Receiver == stored.InboxReader(first.Queue, first.Service)
		})
		if slices.IndexFunc(s.Inboxes, isReplica) < n || isStopped {
			continue
		}
		replicas := read.Where(s.Inboxes, isReplica)
		reading := read.Where(replicas, func(i read.Inbox) bool { return i.Activity == inboxes.Reading })
		troubled := read.Where(replicas, func(i read.Inbox) bool { return i.Error != "" })
		switch {
		case len(reading) > 0 && reading[0].StuckEvent != 0:
			event := reading[0].StuckEvent
			found = append(found, Finding{
				Kind: InboxStuck, Receivers: []string{receiver},
				What:    fmt.Sprintf("the inbox of queue %s keeps failing at the message in event %d", first.Queue, event),
				Details: []string{phrase.Brief(reading[0].StuckError)},
				Remedy: Remedy{
					Advice: fmt.Sprintf("If you deploy a fix, the waiting messages go on in order. If this one is junk, run "+
						"`bridge cancel --event %d`. Look at it first:", event),
					Command: fmt.Sprintf("bridge show event %d --show-payload", event),
				},
			})
		case len(reading) == 0 && len(troubled) > 0:
			found = append(found, Finding{
				Kind: InboxStuck, Receivers: []string{receiver}, Since: troubled[0].Since,
				What:    "the inbox of queue " + first.Queue + " isn't storing messages",
				Details: []string{strings.Join(strings.Fields(troubled[0].Error), " ")}, // Brief would cut off the cause
			})
		}
	}
	return found
}

// inboxHints says why Inboxes can't keep the order. That isn't a problem, because the ordered receiver may get other events.
func inboxHints(s *read.State) (hints []string) {
	for _, inbox := range s.Inboxes {
		hint := "inbox of queue " + inbox.Queue + ": " + inbox.Error
		if inbox.Activity == inboxes.Reading && inbox.Error != "" && !slices.Contains(hints, hint) {
			hints = append(hints, hint)
		}
	}
	return hints
}
