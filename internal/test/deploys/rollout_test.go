//go:build system || soak

package deploys

import (
	"reflect"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/feature/owners"
)

// next returns the version of a program that the steps so far have led to.
func (s *scenario) next(p *program) version {
	v := version{Release: Release{Removed: slices.Clone(p.removed)}, isOld: p.isOld}
	if p == s.api {
		v.Events, v.Allowed = slices.Clone(s.names), slices.Clone(s.allowed)
	}
	for _, j := range s.jobs {
		if j.worker == p || j.worker != nil && p == s.api && s.apiDeclares {
			v.Receivers = append(v.Receivers, j.Receiver)
		}
	}
	return v
}

// changed returns the programs that need a deploy, in a random order. Any change of a program's code comes with the
// upgrade of Waybill.
func (s *scenario) changed() (programs []*program) {
	for _, p := range s.programs() {
		if !reflect.DeepEqual(s.next(p).Release, p.deployed.Release) {
			p.isOld = false
		}
		if !reflect.DeepEqual(s.next(p), p.deployed) {
			programs = append(programs, p)
		}
	}
	s.rand.Shuffle(len(programs), func(a, b int) { programs[a], programs[b] = programs[b], programs[a] })
	return programs
}

// deploy brings the changed programs to their next versions. Sometimes it rolls some of them back, and tries again.
func (s *scenario) deploy() {
	programs := s.changed()
	if len(programs) > 0 && s.chance(3) {
		tried := programs[:1+s.rand.IntN(len(programs))]
		s.rollBack(tried, s.rollOut(tried))
	}
	s.rollOut(programs)
	s.awaitJobs()
}

// rollOut deploys the next versions of the programs, and returns those that they had.
func (s *scenario) rollOut(programs []*program) map[*program]version {
	previous := map[*program]version{}
	for _, p := range programs {
		previous[p] = p.deployed
		s.swap(p, s.next(p))
	}
	return previous
}

// rollBack brings back the previous versions, whose workers have to run new events again.
func (s *scenario) rollBack(programs []*program, previous map[*program]version) {
	s.logf("  roll back")
	for _, i := range s.rand.Perm(len(programs)) {
		s.swap(programs[i], previous[programs[i]])
	}
	s.awaitJobs()
}

// swap replaces a program's process, either with an overlap or with a gap.
func (s *scenario) swap(p *program, v version) {
	old, kill := p.running, s.chance(4)
	if s.chance(3) {
		s.end(old, kill)
		if p != s.api {
			s.letEventsPass()
		}
		s.start(p, v)
	} else {
		s.start(p, v)
		s.letEventsPass()
		s.end(old, kill)
	}
	s.letEventsPass() // a worker that is ready may not have read the records yet
	s.noteHandOvers()
}

// load asks for more events, unless the service is meant to be idle.
func (s *scenario) load(n int) {
	if !s.isIdle {
		s.demand(n)
	}
}

// letEventsPass waits for a few more events, and leaves some more on their way.
func (s *scenario) letEventsPass() {
	if s.isIdle || s.api.running == nil {
		return
	}
	want := slices.Min(s.now().numbers) + burst
	s.load(2 * burst)
	s.await("more events", func() bool { return slices.Min(s.now().numbers) >= want })
}

// idle waits for the last events, and has no more fired until resume is called.
func (s *scenario) idle() (resume func()) {
	s.isIdle = true
	s.await("the last events", func() bool { return slices.Min(s.now().numbers) == s.highest })
	return func() { s.isIdle = false }
}

// awaitJobs waits until the jobs of the current step have run a new event, if a worker declares them and the API fires it.
// That shows that they have started. Other jobs may be waiting for a killed worker's leases, and are checked later.
func (s *scenario) awaitJobs() {
	since := s.now()
	for _, j := range s.jobs {
		isServed := slices.ContainsFunc(s.workers, func(p *program) bool { return p.deployed.declares(j.Job) })
		if !isServed || !slices.Contains(s.api.deployed.Events, j.Event) || j.Event != s.focus && j.begin.done != nil {
			continue
		}
		s.await(j.String()+" to run a new event", func() bool {
			return s.count("ran JOIN fired ON fired.id = event WHERE job = %d AND %s", j.Job, since.afterSQL()) > 0
		})
		if j.begin.done == nil {
			j.begin.done = s.onceNoticed()
		}
	}
}

// onceNoticed returns a moment after which every Fire knows what has been recorded so far.
func (s *scenario) onceNoticed() *moment {
	time.Sleep(2 * owners.KnownInMySQLFor)
	return s.now()
}

// awaitRemoval waits until Waybill has removed a job. Only here does the test read one of Waybill's tables, because nothing
// else shows the removal of a receiver without work.
func (s *scenario) awaitRemoval(j *job) {
	if j.removal == nil || j.removal.done != nil || j.removal.isUncertain && j.worker != nil {
		return
	}
	s.logf("  wait for the removal of %s", j)
	s.await("the removal of "+j.Name, func() bool {
		return s.count("%sdeclaration WHERE kind = 'removed' AND name = '%s'", s.prefix, j.Name) > 0
	})
	j.removal.done = s.onceNoticed()
	s.setFocus(j.Event)
	s.letEventsPass()
	s.setFocus(s.focus)
}

// settle stops the load, and waits until everything has run and the status agrees.
func (s *scenario) settle() {
	for _, j := range s.jobs {
		s.awaitRemoval(j)
	}
	defer s.idle()()
	var faults []string
	s.eventually(func() bool {
		v := s.judge()
		if len(v.wrong) > 0 {
			s.t.FailNow() // the end of the scenario reports them
		}
		if faults = v.missing; len(faults) == 0 {
			faults = s.disagreements(v, s.status())
		}
		return len(faults) == 0
	})
	if len(faults) > 0 {
		for _, fault := range faults {
			s.t.Error(fault)
		}
		s.t.FailNow()
	}
}
