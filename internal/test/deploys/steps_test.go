//go:build system || soak

package deploys

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/feature/heartbeat"
)

// steps has every kind of step. A step does nothing if it finds no job that suits it. None may let the timing decide how
// many random numbers it draws, or a seed wouldn't repeat.
var steps = map[string]func(*scenario){
	"event":          (*scenario).addEvent,
	"orphan":         (*scenario).addEventWithoutReceiver,
	"allowed":        (*scenario).addAllowedEvent,
	"receiver":       (*scenario).addReceiver,
	"rename":         func(s *scenario) { s.rename(s.pickJob(func(j *job) bool { return !j.Ordered })) },
	"rename-ordered": func(s *scenario) { s.rename(s.pickJob(func(j *job) bool { return j.Ordered })) },
	"lane":           (*scenario).changeLane,
	"move":           (*scenario).move,
	"refused":        (*scenario).replaceWithoutRename,
	"replace":        (*scenario).replaceWithRemove,
	"remove":         func(s *scenario) { s.remove(s.rollOutRemoval) },
	"remove-backlog": func(s *scenario) { s.remove(s.rollOutAfterOutage) },
	"remove-idle":    func(s *scenario) { s.remove(s.rollOutWhileIdle) },
	"remove-slowly":  func(s *scenario) { s.remove(s.rollOutSlowly) },
	"remove-undone":  (*scenario).removeAndRollBack,
	"comeback":       (*scenario).comeBack,
	"outage":         (*scenario).outage,
	"declare":        (*scenario).switchAPI,
	"rebuild":        (*scenario).rebuild,
	"settle":         (*scenario).settle,
}

// firstDeploy starts each worker with an ordered and an unordered receiver.
func (s *scenario) firstDeploy() {
	s.apiDeclares = s.chance(2)
	events := []string{s.newEvent(), s.newEvent()}
	for i := range 4 {
		s.newJob(events[i%2], s.workers[i/2]).Ordered = i == 0 || i == 3
	}
	if !s.api.isOld {
		s.rollOut(s.changed())
	} else { // the last release only promises these events to receivers that have started
		s.rollOut(append(slices.Clone(s.workers), s.api))
	}
	s.awaitJobs()
}

func (s *scenario) newEvent() string {
	name := fmt.Sprint("event", len(s.names))
	s.names = append(s.names, name)
	s.focusOn(name)
	return name
}

func (s *scenario) newName() string {
	s.named++
	return fmt.Sprintf("r%02d", s.named)
}

func (s *scenario) newJob(event string, worker *program) *job {
	j := &job{
		Receiver: Receiver{Job: len(s.jobs), Name: s.newName(), Event: event, Lane: pick(s, worker.lanes), Ordered: s.chance(2)},
		worker:   worker,
	}
	s.jobs = append(s.jobs, j)
	s.focusOn(event)
	return j
}

func (s *scenario) focusOn(event string) {
	s.focus = event
	s.setFocus(event)
}

// pickJob returns a declared job that suits a step, or nil.
func (s *scenario) pickJob(suits func(*job) bool) *job {
	j := pick(s, slices.DeleteFunc(slices.Clone(s.jobs), func(j *job) bool { return j.worker == nil || !suits(j) }))
	if j != nil {
		s.logf("  %s", j)
		s.focusOn(j.Event)
	}
	return j
}

func anyJob(*job) bool { return true }

// isRemovable is false for a job whose removal may have acted, because Remove only does that once.
func isRemovable(j *job) bool { return !j.hadRemove }

func (s *scenario) addEvent() {
	event := s.newEvent()
	for range 1 + s.rand.IntN(2) {
		s.logf("  %s", s.newJob(event, pick(s, s.workers)))
	}
	s.deploy()
}

// addEventWithoutReceiver leaves the event unmatched, unless a later step adds a receiver.
func (s *scenario) addEventWithoutReceiver() {
	if len(s.orphans()) < 3 { // the status only lists a few names
		s.newEvent()
		s.deploy()
	}
}

func (s *scenario) orphans() []string {
	return slices.DeleteFunc(slices.Clone(s.names), func(name string) bool {
		return slices.Contains(s.allowed, name) || slices.ContainsFunc(s.jobsOf(name), func(j *job) bool { return j.worker != nil })
	})
}

func (s *scenario) addAllowedEvent() {
	s.allowed = append(s.allowed, s.newEvent())
	s.deploy()
}

func (s *scenario) addReceiver() {
	events := s.orphans()
	if len(events) == 0 || s.chance(3) {
		events = slices.DeleteFunc(slices.Clone(s.names), func(name string) bool { return slices.Contains(s.allowed, name) })
	}
	s.logf("  %s", s.newJob(pick(s, events), pick(s, s.workers)))
	s.deploy()
}

func (s *scenario) rename(j *job) {
	if j != nil {
		j.Former, j.Name = j.names(), s.newName()
		s.deploy()
	}
}

func (s *scenario) changeLane() {
	if j := s.pickJob(anyJob); j != nil {
		j.Lane = other(j.worker.lanes, j.Lane)
		s.deploy()
	}
}

// move gives a job to the other worker program.
func (s *scenario) move() {
	if j := s.pickJob(anyJob); j != nil {
		s.assign(j, other(s.workers, j.worker))
		s.deploy()
	}
}

// assign drops the worker's line that removes the job, but the other worker may keep its own.
func (s *scenario) assign(j *job, worker *program) {
	j.worker, j.Lane = worker, pick(s, worker.lanes)
	worker.removed = slices.DeleteFunc(worker.removed, func(name string) bool { return slices.Contains(j.names(), name) })
}

// replaceWithoutRename starts a worker in which a job has a new name, while the old one is running. Waybill has to refuse
// it, and to accept it once it has the Rename.
func (s *scenario) replaceWithoutRename() {
	j := s.pickJob(anyJob)
	if j == nil {
		return
	}
	name, v := s.newName(), s.next(j.worker)
	replaced := &v.Receivers[slices.IndexFunc(v.Receivers, func(r Receiver) bool { return r.Job == j.Job })]
	replaced.Name, replaced.Former, v.isOld = name, nil, false
	in := s.launch(j.worker, v)
	in.mayEnd = true
	hasRun := func() bool { return s.count("ran WHERE process = %d", in.number) > 0 }
	s.await(in.name+" to be refused", func() bool { return !in.Running() || hasRun() })
	if hasRun() {
		s.letEventsPass()
		s.t.Fatalf("%s has replaced %s with %s, and wasn't refused", in.name, j.Name, name)
	}
	log := lastLines(in.Log())
	namesOld := slices.ContainsFunc(j.names(), func(old string) bool { return strings.Contains(log, old) })
	if in.Status() == 0 || !namesOld || !strings.Contains(log, name) || !strings.Contains(log, "Rename") {
		s.t.Fatalf("%s has ended with status %d, want an error with %s, %s and Rename:\n%s", in.name, in.Status(), j.Name, name, log)
	}
	s.awaitJobs()
	if s.chance(2) {
		j.Former, j.Name = j.names(), name
		s.deploy()
	}
}

// replaceWithRemove adds a job in the lane of one that it removes, which Waybill has to accept.
func (s *scenario) replaceWithRemove() {
	s.remove(func(j *job, worker *program) {
		successor := s.newJob(j.Event, worker)
		successor.Lane = j.Lane
		s.logf("  %s", successor)
		s.rollOutRemoval(j, worker)
	})
}

// beforeRemoval is how long a worker runs at least before its Remove acts.
const beforeRemoval = heartbeat.Alive

// remove doesn't wait until Waybill has acted, so later steps overlap with that minute.
func (s *scenario) remove(rollOut func(*job, *program)) {
	j := s.pickJob(isRemovable)
	if j == nil || len(s.orphans()) > 3 {
		return
	}
	worker := j.worker
	j.worker, j.hadRemove, worker.removed = nil, true, append(worker.removed, j.names()...)
	rollOut(j, worker)
	j.removal.unserved = s.now()
	s.noteHandOvers()
	s.awaitJobs()
}

func (s *scenario) rollOutRemoval(j *job, worker *program) {
	j.removal = &removal{change: change{notBefore: s.now()}}
	s.rollOut(s.changed())
	j.removal.handOver = nil // the API may have been first
	// The old API may have written deliveries after the removal.
	j.removal.isUncertain = s.apiDeclares && time.Since(worker.running.began) > beforeRemoval
}

// rollOutAfterOutage leaves work that the status has to report.
func (s *scenario) rollOutAfterOutage(j *job, worker *program) {
	s.takeDown(worker)
	s.rollOutRemoval(j, worker)
}

// rollOutWhileIdle leaves nothing that the status may report.
func (s *scenario) rollOutWhileIdle(j *job, worker *program) {
	defer s.idle()()
	s.awaitCatchUp(j, nil)
	s.rollOutRemoval(j, worker)
	s.noteHandOvers()
}

// rollOutSlowly keeps the old worker for longer than Remove waits, and the job has to go on for that long.
func (s *scenario) rollOutSlowly(j *job, worker *program) {
	s.rollOut(slices.DeleteFunc(s.changed(), func(p *program) bool { return p == worker }))
	old := worker.running
	s.start(worker, s.next(worker))
	s.await("the time for a removal to pass", func() bool { return time.Since(worker.running.began) > 3*beforeRemoval })
	s.letEventsPass()
	lastServed := s.now()
	s.awaitCatchUp(j, lastServed)
	j.removal = &removal{change: change{notBefore: lastServed}}
	s.end(old, false)
}

// awaitCatchUp waits until a job has run all its events from before a moment.
func (s *scenario) awaitCatchUp(j *job, until *moment) {
	s.await(j.String()+" to catch up", func() bool {
		hasRun := map[int64]bool{}
		for _, r := range s.runs() {
			hasRun[r.event] = hasRun[r.event] || r.job == j.Job
		}
		return !slices.ContainsFunc(s.events(), func(e event) bool {
			return e.name == j.Event && e.before(until) && !hasRun[e.id] && s.duty(j, e) == once
		})
	})
}

// removeAndRollBack takes a removal back before it has acted, so the job may not miss anything.
func (s *scenario) removeAndRollBack() {
	j := s.pickJob(isRemovable)
	if j == nil {
		return
	}
	notBefore, worker, wasOld := s.now(), j.worker, map[*program]bool{}
	for _, p := range s.programs() {
		wasOld[p] = p.isOld
	}
	removed := slices.Clone(worker.removed)
	j.worker, worker.removed = nil, append(worker.removed, j.names()...)
	programs := s.changed()
	previous := s.rollOut(programs)
	began := worker.running.began
	s.rollBack(programs, previous)
	j.worker, j.hadRemove, worker.removed = worker, true, removed
	for p, isOld := range wasOld {
		p.isOld = isOld
	}
	if time.Since(began) > beforeRemoval {
		j.removal = &removal{change: change{notBefore: notBefore}, isUncertain: true}
	}
}

// comeBack declares a removed job again, in either worker.
func (s *scenario) comeBack() {
	j := pick(s, slices.DeleteFunc(slices.Clone(s.jobs), func(j *job) bool { return j.worker != nil }))
	if j == nil {
		return
	}
	s.focusOn(j.Event)
	s.awaitRemoval(j)
	s.logf("  %s", j)
	j.removal.comeback.notBefore = s.now()
	s.assign(j, pick(s, s.workers))
	s.rollOut(s.changed())
	s.awaitJobs()
	j.removal.comeback.done = s.onceNoticed()
}

// outage stops or kills a worker for a while.
func (s *scenario) outage() {
	worker := pick(s, s.workers)
	s.takeDown(worker)
	s.swap(worker, worker.deployed)
}

func (s *scenario) takeDown(worker *program) {
	s.end(worker.running, s.chance(2))
	worker.running = nil
	s.letEventsPass()
	s.letEventsPass()
}

// switchAPI makes the API declare the workers' receivers, or stop doing so.
func (s *scenario) switchAPI() {
	s.apiDeclares = !s.apiDeclares
	s.deploy()
}

// rebuild upgrades Waybill in one program, or goes back to the last release if that can run the program.
func (s *scenario) rebuild() {
	p := pick(s, s.programs())
	needsNew := func(r Receiver) bool { return r.Ordered && len(r.Former) > 0 }
	p.isOld = !p.isOld && len(p.deployed.Removed)+len(p.deployed.Allowed) == 0 && !slices.ContainsFunc(p.deployed.Receivers, needsNew)
	s.deploy()
}

// chance is true in one of n cases.
func (s *scenario) chance(n int) bool { return s.rand.IntN(n) == 0 }

// pick returns a random element, or the zero value if there is none.
func pick[T any](s *scenario, list []T) (picked T) {
	if len(list) == 0 {
		return picked
	}
	return list[s.rand.IntN(len(list))]
}

// other returns the other element of a pair.
func other[T comparable](pair []T, one T) T { return pair[1-slices.Index(pair, one)] }
