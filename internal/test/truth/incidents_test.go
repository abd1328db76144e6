package truth

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
)

// An incident happens to a random receiver or its service. It returns false if it does not apply to that receiver.
type incident func(s *scenario, r *receiver) bool

// harmless incidents leave all work in time, or explain why it waits.
var harmless = []incident{
	deploy, deploy, deploy, restart, killIdle, shortOutage, oneEndpointDown, pause, pause, pauseSchedule, burst, longRun,
}

var faults = []incident{
	destinationDown, destinationDown, destinationDefers, destinationHangs, refusesSome, endpointsDown, endpointsDown,
	killDuringRuns, killDuringRuns, processDown, processDown, misspellRows, fireUndeclared, forgetSubscriber, overload,
}

// addIncidents plans up to two harmless incidents, and in three of five scenarios one or two faults.
func (s *scenario) addIncidents() (healthy bool) {
	add := func(from []incident, latest time.Duration) {
		s.after(s.within(30*time.Second, latest), func() {
			for range 100 {
				// The receiver of a schedule gets no other events, and so suits few incidents.
				receivers := slices.DeleteFunc(s.receivers(), func(r *receiver) bool { return r.isOfSchedule() })
				if r := pick(s, receivers); !r.service.deploying && pick(s, from)(s, r) {
					return
				}
			}
		})
	}
	count := pick(s, []int{0, 0, 1, 1, 2})
	for range count {
		add(faults, 3*time.Minute)
	}
	for range pick(s, []int{0, 1, 1, 2, 2}) {
		add(harmless, 5*time.Minute)
	}
	return count == 0
}

func (r *receiver) isOfSchedule() bool { return len(r.works) > 0 && r.works[0].schedule != nil }

// lasts ends an incident after a time, or with the faults if that is earlier.
func (s *scenario) lasts(length time.Duration, end func()) {
	ended := false
	once := func() {
		if !ended {
			ended = true
			end()
		}
	}
	s.after(length, once)
	s.repairs = append(s.repairs, once)
}

// faultTime returns how long a fault lasts. Most last until the repair.
func (s *scenario) faultTime() time.Duration {
	return pick(s, []time.Duration{time.Hour, time.Hour, time.Hour, s.within(time.Minute, 15*time.Minute)})
}

// Destinations

var errorTexts = []string{
	"connection refused", "payment deferred for review", "deferred for 5m0s by the bank", "endpoint: the lane is paused",
}

func (s *scenario) failure() answer {
	status := pick(s, []int{http.StatusInternalServerError, http.StatusServiceUnavailable})
	return answer{err: errors.New(pick(s, errorTexts)), status: status}
}

// answer changes how a destination treats some keys. It is down if they are all.
func (s *scenario) answer(r *receiver, some []string, a answer, length time.Duration) bool {
	if len(r.answers) > 0 {
		return false
	}
	a.defers = a.defers || r.style == webhook
	s.say("%s answers %v (%d) after %s for the keys %v", r.name, a.err, a.status, a.takes, some)
	s.change(func() {
		for _, key := range some {
			r.answers[key] = a
		}
	})
	s.lasts(length, func() {
		s.say("%s works again", r.name)
		s.change(func() { clear(r.answers) })
	})
	return true
}

func shortOutage(s *scenario, r *receiver) bool {
	defer s.fireFor(r)
	return r.options.MaxAttempts > 3 && r.style != webhook && s.answer(r, keys, s.failure(), 15*time.Second)
}

func destinationDown(s *scenario, r *receiver) bool {
	return s.answer(r, keys, s.failure(), s.faultTime())
}

func destinationDefers(s *scenario, r *receiver) bool {
	wait := waybill.Defer(pick(s, []time.Duration{time.Minute, 10 * time.Minute, time.Hour}))
	return r.style != webhook && s.answer(r, keys, answer{err: wait, defers: true}, s.faultTime())
}

func destinationHangs(s *scenario, r *receiver) bool {
	return r.style != webhook && s.answer(r, keys, answer{takes: time.Hour}, s.faultTime())
}

func oneEndpointDown(s *scenario, r *receiver) bool {
	return r.style == webhook && s.answer(r, keys[:1], s.failure(), time.Hour)
}

func endpointsDown(s *scenario, r *receiver) bool {
	if r.style != webhook || !s.answer(r, keys[:2+s.random.IntN(2)], s.failure(), s.faultTime()) {
		return false
	}
	for range 3 {
		s.fireFor(r)
	}
	return true
}

// fireWith fires events that get their own answer until the repair.
func (s *scenario) fireWith(r *receiver, events int, a answer) {
	s.say("%d events for %s get the answer %v after %s", events, r.name, a.err, a.takes)
	for range events {
		s.nextAnswer = map[*receiver]*answer{r: &a}
		w := s.fireFor(r)
		s.lasts(time.Hour, func() { s.change(func() { w.answer = nil }) })
	}
	s.nextAnswer = nil
}

func refusesSome(s *scenario, r *receiver) bool {
	a := s.failure()
	if r.style == webhook {
		a = answer{err: waybill.Permanent(a.err), status: http.StatusGone}
	} else if s.oneIn(2) {
		a.err = waybill.Permanent(a.err)
	}
	s.fireWith(r, 1+s.random.IntN(2), a)
	return true
}

func longRun(s *scenario, r *receiver) bool {
	if r.options.Timeout < 30*time.Minute {
		return false
	}
	s.fireWith(r, 1, answer{takes: s.within(5*time.Minute, 20*time.Minute)})
	return true
}

// burst is a backlog that takes about ten minutes.
func burst(s *scenario, r *receiver) bool {
	switch r.style {
	case rated:
		s.fireWith(r, 30, answer{})
	case oneAtOnce:
		s.fireWith(r, 24, answer{takes: 20 * time.Second})
	case plain:
		s.fireWith(r, 36, answer{takes: 55 * time.Second})
	default:
		return false
	}
	return true
}

// overload is a backlog that moves, and takes hours.
func overload(s *scenario, r *receiver) bool {
	if r.style != plain || r.options.Timeout < 5*time.Minute {
		return false
	}
	s.fireWith(r, 70, answer{takes: 280 * time.Second})
	return true
}

// Processes

func all(*process) bool        { return true }
func isRelay(p *process) bool  { return p.relays }
func isWorker(p *process) bool { return p.works }

// startAfter starts what a service lacks after a time.
func (s *scenario) startAfter(length time.Duration, service *service) {
	s.lasts(length, func() {
		s.say("%s runs again", service.name)
		s.start(service)
	})
}

func restart(s *scenario, r *receiver) bool {
	s.say("%s stops", r.service.name)
	r.service.stop(r.service.running...)
	s.startAfter(10*time.Second, r.service)
	return true
}

func killIdle(s *scenario, r *receiver) bool {
	s.say("%s is killed", r.service.name)
	s.kill(r.service, all)
	s.startAfter(tick, r.service)
	return true
}

func killDuringRuns(s *scenario, r *receiver) bool {
	if r.style == webhook {
		return false
	}
	s.fireWith(r, 1+s.random.IntN(4), answer{takes: 50 * time.Second})
	s.after(r.options.Delay+35*time.Second, func() {
		s.say("the worker of %s is killed", r.service.name)
		s.kill(r.service, isWorker)
		s.startAfter(tick, r.service)
	})
	return true
}

func processDown(s *scenario, r *receiver) bool {
	if s.oneIn(3) {
		r.service.stop(r.service.running...)
	} else {
		s.kill(r.service, pick(s, []func(*process) bool{all, isRelay, isWorker}))
	}
	relays, works := r.service.roles()
	s.say("%s is down; its relay runs: %t, its worker runs: %t", r.service.name, relays, works)
	s.startAfter(s.faultTime(), r.service)
	return true
}

// Releases

// deploy runs a new release alongside the old one for a time.
func deploy(s *scenario, r *receiver) bool {
	service, change, finish := r.service, "changes nothing", func() {}
	if !service.isWhole() {
		return false
	}
	switch choice := s.random.IntN(5); {
	case choice == 0:
		change = "adds a receiver"
		s.addReceiver(service, s.oneIn(2))
	case choice == 1 && len(service.receivers) > 1 && s.canRemove(r):
		change, finish = "removes "+r.name, func() { s.retire(r) }
		service.receivers = slices.DeleteFunc(slices.Clone(service.receivers), func(other *receiver) bool { return other == r })
	case choice == 2 && r.style != webhook && slices.Equal(r.events, []string{placed}):
		change = "adds " + paid + " to " + r.name
		service.pollsOften.Store(true)
		s.change(func() { r.events = []string{placed, paid} })
	case choice == 3 && r.gets(paid):
		change = "removes " + paid + " from " + r.name
		service.pollsOften.Store(true)
		s.change(func() { r.events, r.lost = []string{placed}, paid })
		finish = func() { s.retirePaid(r) }
	}
	s.say("%s starts a release that %s", service.name, change)
	old := slices.Clone(service.running)
	s.startRoles(service, true, true)
	service.store, service.deploying = s.open(s.declare(service)), true
	s.lasts(pick(s, []time.Duration{30 * time.Second, 3 * time.Minute, 13 * time.Minute}), func() {
		s.say("the old release of %s stops", service.name)
		service.stop(old...)
		service.deploying = false
		finish()
		service.pollsOften.Store(false)
	})
	return true
}

// canRemove keeps a receiver for the other incidents, and for the rows from SQL that are on their way.
func (s *scenario) canRemove(r *receiver) bool {
	isLike := func(other *receiver) bool { return other != r && other.gets(placed) }
	return slices.ContainsFunc(s.receivers(), isLike)
}

// retire ends the subscription of a removed receiver, and cancels its deliveries.
func (s *scenario) retire(r *receiver) {
	s.change(func() { r.removed = true })
	s.waive(r, r.events...)
	s.pass(restartTime) // for the stop of the old release
	if r.options.Subscribe {
		s.command("bridge unsubscribe " + r.name)
	}
	s.cancel("--receiver " + r.name)
}

// retirePaid cancels the deliveries of the event that a receiver no longer declares. They would stay owed.
func (s *scenario) retirePaid(r *receiver) {
	s.waive(r, paid)
	s.pass(restartTime)
	s.cancel("--receiver " + r.name + " --event " + paid)
}

// cancel ignores errors, because the command refuses a name that has never had a delivery.
func (s *scenario) cancel(filter string) {
	s.execute("bridge cancel --all " + filter)
	s.execute("bridge cancel --status failed " + filter)
}

// waive accepts that a receiver gets no more events with these names.
func (s *scenario) waive(r *receiver, events ...string) {
	s.change(func() {
		for _, w := range r.works {
			w.optional = w.optional || slices.Contains(events, w.event)
		}
	})
}

// forgetSubscriber removes a subscriber, and leaves its subscription.
func forgetSubscriber(s *scenario, r *receiver) bool {
	service := r.service
	if !r.gets(placed) || len(service.receivers) == 1 || !service.isWhole() || !s.canRemove(r) {
		return false
	}
	s.say("%s restarts without %s", service.name, r.name)
	service.receivers = slices.DeleteFunc(slices.Clone(service.receivers), func(other *receiver) bool { return other == r })
	service.stop(service.running...)
	service.store = s.open(s.declare(service))
	s.start(service)
	s.lasts(time.Hour, func() { s.retire(r) })
	return true
}

// Events

func misspellRows(s *scenario, _ *receiver) bool {
	const name = "order.palced"
	s.say("3 rows from SQL are named %s", name)
	for range 3 {
		s.insert(encode(name, payload{N: s.nextNumber()}))
	}
	if s.misspelled == nil {
		s.misspelled = &work{event: name, dropped: time.Now()}
	}
	return true
}

func fireUndeclared(s *scenario, r *receiver) bool {
	if r.options.Subscribe {
		return false
	}
	s.say("a program that does not declare %s fires its event", r.name)
	w := s.fire(r.events[0], s.stock)[r]
	s.change(func() { w.undeclared = true })
	return true
}

// Operators

// pause pauses a receiver, its lane or one of its keys.
func pause(s *scenario, r *receiver) bool {
	what, key := "--receiver "+r.name, ""
	switch {
	case s.hasPaused, !r.service.isWhole() && !r.options.Subscribe: // the command refuses a name that no relay reports
		return false
	case s.oneIn(3):
		what = r.service.lane
	case (r.style == ordered || r.style == webhook) && s.oneIn(2) && r.service.isWhole():
		key = pick(s, keys)
		what += " --target " + key
	}
	set := func(verb string, paused bool) {
		s.command(fmt.Sprintf("bridge %s %s --reason maintenance", verb, what))
		for _, service := range s.services {
			service.lanePaused = paused && service.lane == what
		}
		r.paused[key] = paused && what != r.service.lane
	}
	s.hasPaused = true
	set("pause", true)
	s.lasts(s.faultTime(), func() { set("resume", false) })
	return true
}

func pauseSchedule(s *scenario, r *receiver) bool {
	service := r.service
	if service.schedule == "" || service.schedulePaused {
		return false
	}
	s.command("bridge schedules pause " + service.schedule + " --reason maintenance")
	service.schedulePaused = true
	s.lasts(s.faultTime(), func() {
		s.command("bridge schedules resume " + service.schedule)
		service.schedulePaused = false
	})
	return true
}
