package problem

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/internal/text/escape"
	"github.com/waybill-go/waybill/store"
)

const NoRelay Kind = "no_relay"

var noRelayKind = definition{
	Kind:      NoRelay,
	Meaning:   "Deliveries are waiting, and there is no running relay that can serve their receiver.",
	Reporters: []reporter{workersTooOld},
	Unless:    allWritesRefused,
	Effect:    NamesState,
	Links:     showDeliveries,
}

const NoWorker Kind = "no_worker"

var noWorkerKind = definition{
	Kind:    NoWorker,
	Meaning: "Deliveries are waiting, and no worker is running for their lane.",
	Effect:  NamesState,
	Links:   showDeliveries,
}

const Undeclared Kind = "undeclared"

var undeclaredKind = definition{
	Kind:    Undeclared,
	Meaning: "Deliveries are waiting, and no running process declares their receiver.",
	Effect:  NamesState,
	Remedy: always("Deploy the release or the receivers file that declares the receiver. To list the processes:",
		command.Processes),
	Links: showDeliveries,
}

// lack is a missing process, or its missing declaration of a receiver.
type lack struct {
	kind     Kind
	role     read.Role
	ofOutbox bool // an outbox needs another remedy
}

var missingRole = map[read.Role]Kind{read.Relay: NoRelay, read.Worker: NoWorker}

// lackOf returns what a receiver's deliveries have been waiting for. Its kind is empty if they lack no process.
func lackOf(s *read.State, r *read.Receiver) lack {
	for _, role := range read.Roles {
		needed := role == read.Relay || !r.IsLimited() || r.Queued+r.Running > 0
		if needed && s.WaitsFor(r, read.RestartTime) && s.Unserved(r.Key, role) == read.NoProcess {
			return lack{missingRole[role], role, stored.OfOutbox(r.Key)}
		}
	}
	for _, role := range read.Roles {
		if s.Owes(r, read.GraceTime) && s.Unserved(r.Key, role) == read.Undeclared { // workers release these for seconds
			return lack{Undeclared, role, stored.OfOutbox(r.Key)}
		}
	}
	return lack{}
}

// unserved finds deliveries that lack a process. All receivers with the same lack are one problem.
func unserved(s *read.State, open []*read.Receiver) (found []Finding) {
	var lacks []lack
	waiting := map[lack][]*read.Receiver{}
	for _, r := range open {
		l := lackOf(s, r)
		if waiting[l] == nil {
			lacks = append(lacks, l)
		}
		waiting[l] = append(waiting[l], r)
	}
	for _, l := range lacks {
		if l.kind == Undeclared {
			found = append(found, undeclared(s, l, waiting[l]))
		} else if l.kind != "" {
			found = append(found, noProcess(s, l, waiting[l]))
		}
	}
	return found
}

// startOutbox names no relay, because only the program that calls Outbox.Run can deliver what it has recorded.
func startOutbox(keys []string) Remedy {
	advice := "Start the program that calls Outbox.Run."
	if slices.ContainsFunc(keys, func(key string) bool { return stored.AsynqQueue(key) != "" }) {
		advice += " If it is running, add the queue to the Queues of its asynq.Config."
	}
	return Remedy{Advice: advice + " To see what is running:", Command: command.Processes}
}

func noProcess(s *read.State, l lack, waiting []*read.Receiver) Finding {
	var lanes []string
	for _, r := range waiting {
		if r.Lane != "" {
			lanes = append(lanes, r.Lane)
		}
	}
	lanes = read.SortedSet(lanes)
	keys := read.KeysOf(waiting)
	what := "no " + string(l.role) + " is running"
	remedy := Remedy{Advice: "Start one:", Command: command.Worker}
	switch {
	case l.ofOutbox:
		what = phrase.NoOutbox(keys...)
		remedy = startOutbox(keys)
	case len(s.Processes) == 0:
		what = "no relay or worker is running"
		remedy.Command = command.Run
	case len(lanes) > 0:
		what += " for " + s.ListLanes(lanes...)
		remedy.Command = command.Start(string(l.role), lanes...)
	case l.role == read.Relay:
		what += " for " + phrase.Receivers(keys)
		remedy.Command = command.RelayAll
	}
	last, otherwise := lastOf(s, l.role, lanes), ""
	if last != "" {
		otherwise = "If that process is still running, check its log for the cause"
	}
	consumer := ""
	if last == "" && l.role == read.Worker && !l.ofOutbox {
		consumer = "If you run your own consumer, check that it calls Worker.Run."
	}
	standby := ""
	if s.Database.Standby {
		standby = "You are connected to a standby. Relays and workers need the primary, whose status may be different."
	}
	program := ""
	if len(s.Registry.Receivers("")) == 0 && !l.ofOutbox {
		program = "The command below needs your receivers file. If your receivers are written in Go, start your own program instead."
	}
	if l.role == read.Relay && len(s.Processes) > 0 {
		program = cmp.Or(aboutStockRelay(s, keys), program)
		if service := stockService(s, keys[0]); service != "" {
			remedy.Command += " --service " + escape.Shell(service)
		}
	}
	since, deliveries, wait := wait(s, waiting...)
	return Finding{
		Kind: l.kind, Receivers: keys, Explains: keys, Lane: single(lanes), Since: since, Deliveries: deliveries,
		What:    what + ": " + wait,
		Details: []string{last, standby, queueError(s, lanes...), consumer, program},
		Remedy:  remedy, Otherwise: otherwise,
	}
}

// workersTooOld finds stock relays whose workers have all been rolled back to release 0.15.0. Those neither record their
// options nor do the relay's other work.
func workersTooOld(s *read.State) (found []Finding) {
	var lanes []string
	for _, r := range s.Receivers {
		workers := read.Where(s.Processes, func(p store.Process) bool {
			return p.Kind == "worker" && slices.Contains(p.Lanes, r.Lane) && slices.Contains(p.Receivers, r.Key)
		})
		canHelp := func(p store.Process) bool { return s.Reports[p.ID].Accepts != nil }
		if s.NeedsWorker(r.Key) && len(workers) > 0 && !slices.ContainsFunc(workers, canHelp) {
			lanes = append(lanes, r.Lane)
		}
	}
	for _, lane := range read.SortedSet(lanes) {
		found = append(found, Finding{
			Kind: NoRelay, Lane: lane,
			What:    "the lane " + lane + " only has a stock relay, which doesn't work with its workers of release 0.15.0",
			Details: []string{"Schedules and some events are waiting, and the relay still follows the options of the newer release."},
			Remedy:  advise("Upgrade the workers, or replace the relay with your own program. To list the processes:", command.Processes),
		})
	}
	return found
}

// aboutStockRelay says why a running stock relay doesn't serve one of the receivers, or that one could.
func aboutStockRelay(s *read.State, keys []string) string {
	for _, relay := range read.Where(s.Processes, read.IsStock) {
		for _, r := range s.Owners.WithoutSettings(relay.Queue.StockFor) {
			if slices.Contains(keys, r.Name) {
				return "A stock relay can't serve " + r.Name + " until you upgrade its workers, because only release 0.15.0 has recorded it."
			}
		}
	}
	if service := stockService(s, keys[0]); service != "" {
		return "The installed bridge can be the relay, if you give it --service " + service + "."
	}
	return ""
}

// stockService returns the service of a receiver that this program could relay from the records, or "".
func stockService(s *read.State, key string) string {
	if r := s.Owners.Receiver(key); r != nil && len(s.Registry.Receivers("")) == 0 && s.Owners.Declaring(s.Registry, key) != nil {
		return r.Service
	}
	return ""
}

// lastOf names the process that served the lanes until it was killed, if there is one.
func lastOf(s *read.State, role read.Role, lanes []string) string {
	isWanted := func(lane string) bool { return slices.Contains(lanes, lane) }
	var last store.Process
	for _, process := range s.Lost {
		serves := len(lanes) == 0 || slices.ContainsFunc(process.Lanes, isWanted)
		if process.Kind == string(role) && serves && process.SeenAt.After(last.SeenAt) {
			last = process
		}
	}
	if last.ID == "" {
		return ""
	}
	return fmt.Sprintf("%s was killed or cannot write to the database. Its last heartbeat was at %s.",
		phrase.ProcessName(last.ID), s.Clock(last.SeenAt))
}

func undeclared(s *read.State, l lack, waiting []*read.Receiver) Finding {
	keys := read.KeysOf(waiting)
	process := string(l.role)
	if !slices.ContainsFunc(keys, s.Declares) {
		process = "process"
	}
	since, deliveries, wait := waitSinceDue(s, waiting...)
	found := Finding{
		Kind: Undeclared, Receivers: keys, Explains: keys, Since: since, Deliveries: deliveries,
		What: fmt.Sprintf("no running %s declares %s: %s", process, phrase.Receivers(keys), wait),
	}
	if l.ofOutbox {
		found.What = phrase.NoOutbox(keys...) + ": " + wait
		found.Remedy = startOutbox(keys)
	}
	return ifDeleted(s, found, waiting)
}

// absentSubscribers finds work that waits while a receiver's program is down, or after the receiver was deleted. Other
// programs need not declare it, so unserved would give the wrong cause.
func absentSubscribers(s *read.State, open []*read.Receiver) []Finding {
	waiting := read.Where(open, func(r *read.Receiver) bool {
		unplanned := s.IsOlder(r.UnplannedSince, read.RestartTime) && !r.IsPaused()
		planned := r.Subscribed && (s.WaitsFor(r, read.RestartTime) || s.Owes(r, read.GraceTime))
		return (unplanned || planned) && s.Unserved(r.Key, read.Relay) != ""
	})
	if len(waiting) == 0 {
		return nil
	}
	since, deliveries, _ := waitSinceDue(s, waiting...)
	for _, r := range waiting {
		since = clock.EarliestSet(since, r.UnplannedSince)
	}
	keys := read.KeysOf(waiting)
	return []Finding{ifDeleted(s, Finding{
		Kind: NoRelay, Receivers: keys, Explains: keys, Since: since, Deliveries: deliveries,
		What:    phrase.NoRelayFor(keys...) + ": " + waitText(s, since, deliveries),
		Details: []string{aboutStockRelay(s, keys)},
		Remedy: Remedy{
			Advice:  "Start a relay in the receiver's program, which then gets these events. To list the subscriptions:",
			Command: command.Subscriptions,
		},
	}, waiting)}
}
