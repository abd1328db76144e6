package owners

import (
	"fmt"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/text/escape"
	"github.com/waybill-go/waybill/store"
)

// Collisions returns the names that a program declares, although they belong to other services.
func (r *Records) Collisions(reg *waybill.Registry) (found []Collision) {
	service := reg.Service()
	for _, receiver := range reg.Receivers("") {
		// A program also declares the queues that it only enqueues to.
		runsIt := stored.AsynqQueue(receiver.Key) == "" || r.IsParked(receiver.Key, service)
		if runsIt && !stored.IsPerService(receiver.Event) && r.Parks(receiver.Key, service) {
			found = append(found, Collision{Name: receiver.Key, Service: service, Owner: r.Receiver(receiver.Key).Service})
		}
	}
	for _, name := range ScheduleNames(reg) {
		if fact, isOwned := r.Fact(ScheduleKind, name); isOwned && !r.Same(fact.Service, service) {
			found = append(found, Collision{Name: name, IsSchedule: true, Service: service, Owner: fact.Service})
		}
	}
	return found
}

// StillCollides reports whether a collision that a process has reported hasn't been ended by a hand-over since.
func (r *Records) StillCollides(c Collision) bool {
	if fact, isOwned := r.Fact(ScheduleKind, c.Name); c.IsSchedule {
		return isOwned && !r.Same(fact.Service, c.Service)
	}
	return r.IsOthers(c.Name, c.Service)
}

// ScheduleNames returns the names of a program's schedules, with and without keys.
func ScheduleNames(reg *waybill.Registry) (names []string) {
	for _, schedule := range reg.Schedules() {
		names = append(names, schedule.Name)
	}
	for _, schedule := range reg.KeyedSchedules() {
		names = append(names, schedule.Name)
	}
	return names
}

// Collision is a name that a service declares, although another one owns it.
type Collision store.Collision

// Noun returns what the name is, and the name as people know it.
func (c Collision) Noun() (noun, name string) {
	switch queue := stored.AsynqQueue(c.Name); {
	case c.IsSchedule:
		return "schedule", c.Name
	case queue != "":
		return "queue", queue
	}
	return "receiver", c.Name
}

// What describes the collision without its ways out.
func (c Collision) What() string {
	noun, name := c.Noun()
	return fmt.Sprintf("the %s %s belongs to the service %s, so it doesn't run in %s", noun, name, c.Owner, c.Service)
}

// HandOver returns the command that gives the name to the service that declares it too.
func (c Collision) HandOver() string {
	noun, name := c.Noun()
	return fmt.Sprintf("bridge hand-over --%s %s --to %s", noun, escape.Shell(name), c.Service)
}

// MoveTo returns the command that gives the service's waiting work to its new name.
func (c Collision) MoveTo(newName string) string {
	noun, name := c.Noun()
	return fmt.Sprintf("bridge hand-over --from %s --%s %s --as %s", c.Service, noun, escape.Shell(name), newName)
}

// ServedBy returns the option with which the service enqueues its tasks for the owner of a queue.
func (c Collision) ServedBy() string {
	return fmt.Sprintf("ServedBy: map[string]string{%q: %q}", stored.AsynqQueue(c.Name), c.Owner)
}

// Rename returns the command for the case that both names are one service's.
func (c Collision) Rename() string {
	return fmt.Sprintf("bridge hand-over --from %s --to %s", c.Owner, c.Service)
}

func (c Collision) Error() string {
	return fmt.Sprintf("%s: give it a new name there, or give %s its own namespace; "+
		"if it has moved, or you have renamed the service, see `bridge hand-over --help`", c.What(), c.Service)
}
