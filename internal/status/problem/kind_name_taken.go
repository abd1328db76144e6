package problem

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/internal/text/escape"
	"github.com/waybill-go/waybill/internal/text/words"
)

const NameTaken Kind = "name_taken"

var nameTakenKind = definition{
	Kind: NameTaken,
	Meaning: "A service uses the name of another service's receiver, schedule or Asynq queue, so its own work doesn't run." +
		" For tasks that are meant for the other service, set `ServedBy`.",
}

// takenNames has two sources, because a program that only fires has no heartbeat, and a schedule leaves no rows behind.
func takenNames(s *read.State, _ []*read.Receiver) (found []Finding) {
	var collisions []owners.Collision
	add := func(c owners.Collision) int {
		isSame := func(other owners.Collision) bool {
			return other.Name == c.Name && other.IsSchedule == c.IsSchedule && s.Owners.Same(other.Service, c.Service)
		}
		if !slices.ContainsFunc(collisions, isSame) {
			collisions, found = append(collisions, c), append(found, Finding{Kind: NameTaken, What: c.What()})
		}
		return slices.IndexFunc(collisions, isSame)
	}
	for _, p := range s.Processes {
		for _, c := range s.Reports[p.ID].Collisions {
			if c := owners.Collision(c); s.Owners.StillCollides(c) {
				i := add(c)
				found[i].Since = clock.EarliestSet(found[i].Since, p.StartedAt)
			}
		}
	}
	for _, r := range s.Receivers {
		name, service := stored.ServiceIn(r.Key)
		owner, own := s.Owners.Receiver(name), s.Owners.Receiver(r.Key)
		if owner == nil || service == "" || r.Unplanned == 0 || (own != nil && !own.Parked && own.Lane != "") {
			continue
		}
		i := add(owners.Collision{Name: name, Service: service, Owner: owner.Service})
		f := &found[i]
		f.Receivers, f.Explains, f.Deliveries = []string{r.Key}, []string{r.Key}, r.Unplanned
		f.Since = cmp.Or(r.UnplannedSince, f.Since)
		if stored.AsynqQueue(name) == "" {
			f.What += "; " + words.Count(r.Unplanned, "event is", "events are") + " waiting"
			continue
		}
		f.What = fmt.Sprintf("the %s belongs to the service %s, so it doesn't run the tasks of %s; %s waiting",
			stored.ShownName(name), owner.Service, service, words.Count(r.Unplanned, "task is", "tasks are"))
	}
	for i, c := range collisions {
		advice := "If the two services have only chosen the same name, give it a new one in " + c.Service +
			", or give that service its own namespace."
		noun, name := c.Noun()
		switch noun {
		case "receiver":
			advice += " Run `" + c.MoveTo("NEW_NAME") + "` before and after you deploy the new name."
		case "queue":
			advice += " After you have deployed the new name, move the waiting tasks with `" + c.MoveTo("NEW_NAME") + "`."
		}
		found[i].Details = []string{advice}
		if len(found[i].Receivers) > 0 && noun == "receiver" {
			found[i].Details = append(found[i].Details,
				"If you have deleted it in "+c.Service+", discard the waiting events with `"+unsubscribe(found[i].Receivers[0])+"`.")
		}
		moving := "If the code has moved to " + c.Service + ", take the name away from " + c.Owner
		if noun == "receiver" {
			moving += ", whose later events it only gets with Subscribe"
		}
		found[i].Otherwise = "If " + c.Service + " is the new name of the service " + c.Owner + ", run `" + c.Rename() + "`"
		found[i].Remedy = advise(moving+":", c.HandOver())
		if noun == "queue" && len(found[i].Receivers) > 0 {
			line := "If the tasks are meant for " + c.Owner + ", add `" + c.ServedBy() + "` to the OutboxOptions of the programs that enqueue them"
			passOn := c.MoveTo(escape.Shell(name))
			if s.Owners.IsParked(c.Name, c.Service) {
				found[i].Details = append(found[i].Details, line+", stop serving the queue in "+c.Service+", and run `"+passOn+"`.")
			} else {
				// This service has never tried to serve the queue, so taking the name away would stop everybody's tasks.
				found[i].Details = []string{advice}
				found[i].Remedy = advise(line+". The waiting ones then run too, unless they have named another service. "+
					"To pass them on right away:", passOn)
			}
		}
		if len(found[i].Receivers) > 0 && s.Owners.HasMoved(c.Name, c.Service) {
			found[i].Details = []string{"It has been handed over to " + c.Owner + ", but " + c.Service + " has declared it since then."}
			found[i].Otherwise = "If that is another receiver with the same name, rename it and run `" + c.MoveTo("NEW_NAME") + "`"
			found[i].Remedy = Remedy{
				Advice:  "Delete it in " + c.Service + ", and then give " + c.Owner + " those of the events that it hasn't got already:",
				Command: c.MoveTo(escape.Shell(name)),
			}
		}
		if !s.Owners.StillCollides(c) { // a transaction was open during the hand-over
			found[i].What = "work for the " + noun + " " + name + " is still waiting from before its hand-over"
			found[i].Details, found[i].Otherwise, found[i].Remedy.Advice = nil, "", "Repeat the hand-over:"
		}
	}
	return found
}
