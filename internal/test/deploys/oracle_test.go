//go:build system || soak

package deploys

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/waybill-go/waybill/ops"
)

// job is a receiver under all its names, with the moments that decide which events it gets.
type job struct {
	Receiver
	worker *program // that declares it, or nil once it is removed

	hadRemove bool // a release has had the line that removes it

	begin   change
	removal *removal
}

// change is something that Waybill did between two moments.
type change struct{ notBefore, done *moment }

type removal struct {
	change
	unserved *moment // no process has run the job since then
	// Unfinished work is reported if it was fired before notBefore, and isn't if it was fired after handOver.
	handOver *moment
	comeback change
	// isUncertain is set if the machine was so slow that the removal may have come in the middle of its step.
	isUncertain bool
}

// noteStart is called before a worker starts.
func (s *scenario) noteStart(v version) {
	now := s.now()
	for _, j := range s.jobs {
		r := j.removal
		switch {
		case v.declares(j.Job) && j.begin.notBefore == nil:
			j.begin.notBefore = now
		case r != nil && r.done == nil && slices.Contains(v.Removed, j.Name):
			r.handOver = nil // the minute begins again
		}
	}
}

// noteHandOvers is called when the old workers have ended.
func (s *scenario) noteHandOvers() {
	for _, j := range s.jobs {
		if j.removal != nil && j.removal.handOver == nil {
			j.removal.handOver = s.now()
		}
	}
}

// duty says how often a job has to run for an event.
type duty int

const (
	never duty = iota
	atMostOnce
	once
	onceOrReported // it was due before the removal
)

func (s *scenario) duty(j *job, e event) duty {
	r, d := j.removal, s.dutyFromStart(j, e)
	switch {
	case r == nil || d == never:
		return d
	case r.isUncertain:
		return atMostOnce
	case e.after(r.comeback.done):
		return once
	case !e.before(r.comeback.notBefore):
		return atMostOnce
	case e.after(r.unserved):
		return never
	case d == once && e.before(r.notBefore):
		return onceOrReported
	}
	return atMostOnce
}

// dutyFromStart is the duty of a job that is never removed.
func (s *scenario) dutyFromStart(j *job, e event) duty {
	switch {
	case s.instances[e.process].declares(j.Job) || e.after(j.begin.done):
		return once
	case s.isKeptFor(j, e):
		return once
	case e.before(j.begin.notBefore) && s.wasReceived(e):
		return never
	}
	return atMostOnce
}

// isKeptFor reports whether Waybill has to keep an event for a job that hasn't started, because no other receiver can
// have got it. The receivers of one program start together. The last release keeps nothing.
func (s *scenario) isKeptFor(j *job, e event) bool {
	api := s.instances[e.process]
	return !api.isOld && !slices.ContainsFunc(s.jobsOf(e.name), func(other *job) bool {
		return api.declares(other.Job) || other.begin.notBefore != j.begin.notBefore && !e.before(other.begin.notBefore)
	})
}

// wasReceived reports whether an event certainly had a receiver when it was fired.
func (s *scenario) wasReceived(e event) bool {
	return slices.ContainsFunc(s.jobsOf(e.name), func(j *job) bool {
		if r := j.removal; r != nil && !e.before(r.notBefore) {
			return e.after(r.comeback.done)
		}
		return s.instances[e.process].declares(j.Job) || e.after(j.begin.done)
	})
}

func (s *scenario) jobsOf(event string) []*job {
	return slices.DeleteFunc(slices.Clone(s.jobs), func(j *job) bool { return j.Event != event })
}

// verdict compares the runs with the duties.
type verdict struct {
	wrong   []string // what no later run can repair
	missing []string
	// problems has the range of each problem's count. One whose range begins at 0 is optional, and all others are forbidden.
	problems map[problem]*span
	duties   map[duty]int
}

type problem struct{ kind, subject string }

type span struct{ least, most int64 }

func (v *verdict) expect(kind, subject string, isCertain bool) {
	p := problem{kind, subject}
	if v.problems[p] == nil {
		v.problems[p] = &span{}
	}
	v.problems[p].most++
	if isCertain {
		v.problems[p].least++
	}
}

func (s *scenario) judge() verdict {
	runs, events := s.runs(), s.events() // in this order, so that each run's event is there
	v := verdict{problems: map[problem]*span{}, duties: map[duty]int{}}
	for _, j := range s.jobs {
		s.judgeJob(&v, j, events, slices.DeleteFunc(slices.Clone(runs), func(r run) bool { return r.job != j.Job }))
	}
	for _, e := range events {
		s.expectUnmatched(&v, e)
	}
	return v
}

func (s *scenario) judgeJob(v *verdict, j *job, events []event, runs []run) {
	runsOf, byID := map[int64][]run{}, map[int64]event{}
	for _, r := range runs {
		runsOf[r.event] = append(runsOf[r.event], r)
	}
	found := map[string][]string{}
	note := func(fault string, e event) {
		text := fmt.Sprintf("%d/%d from %s", e.account, e.number, s.instances[e.process].name)
		for _, r := range runsOf[e.id] {
			text += fmt.Sprintf(", as %s in %s", r.receiver, s.instances[r.process].name)
		}
		found[fault] = append(found[fault], text)
	}
	const didNotRun = "didn't run"
	for _, e := range events {
		if e.name != j.Event {
			continue
		}
		byID[e.id] = e
		d, n := s.duty(j, e), len(runsOf[e.id])
		v.duties[d]++
		switch {
		case n > 1:
			note("ran more than once", e)
		case n == 1 && d == never:
			note("ran although they weren't meant for it", e)
		case n == 0 && d == once:
			note(didNotRun, e)
		case n == 0 && j.removal != nil:
			expectAfterRemoval(v, j, e, d)
		}
	}
	var newest [Accounts]int
	for _, r := range runs {
		e, isFired := byID[r.event]
		switch {
		case !isFired:
			found["ran although they were rolled back or have another name"] = []string{fmt.Sprint("id ", r.event)}
		case j.Ordered && e.number < newest[e.account] && len(runsOf[e.id]) == 1:
			note("ran after a later event of their account", e)
		}
		newest[e.account] = max(newest[e.account], e.number)
	}
	for _, fault := range slices.Sorted(maps.Keys(found)) {
		list := found[fault]
		text := fmt.Sprintf("%s: %d of %d events %s, from %s to %s", j, len(list), len(byID), fault, list[0], list[len(list)-1])
		if fault == didNotRun {
			v.missing = append(v.missing, text)
		} else {
			v.wrong = append(v.wrong, text)
		}
	}
}

// expectAfterRemoval says what the status reports about an event that a removed job hasn't run.
func expectAfterRemoval(v *verdict, j *job, e event, d duty) {
	r := j.removal
	if e.before(j.begin.notBefore) && d == never {
		return
	}
	if !e.after(r.handOver) || r.isUncertain {
		v.expect("removed", j.String(), d == onceOrReported)
	}
	if hasComeBack := r.comeback.notBefore != nil; hasComeBack || r.isUncertain {
		v.expect("came_back", j.String(), hasComeBack && !r.isUncertain && e.after(r.done) && e.before(r.comeback.notBefore))
	}
}

// expectUnmatched says whether the status reports an event as unmatched.
func (s *scenario) expectUnmatched(v *verdict, e event) {
	jobs := s.jobsOf(e.name)
	if slices.Contains(s.allowed, e.name) && !s.instances[e.process].isOld || s.wasReceived(e) {
		return
	}
	mayFollowRemoval := func(j *job) bool { return j.removal != nil && !e.before(j.removal.notBefore) }
	if len(jobs) > 0 && !slices.ContainsFunc(jobs, mayFollowRemoval) {
		return // its first receiver has got it
	}
	mayHaveGotIt := func(j *job) bool {
		return j.removal == nil || !e.after(j.removal.done) || j.removal.comeback.notBefore != nil
	}
	v.expect("unmatched", e.name, !s.instances[e.process].isOld && !slices.ContainsFunc(jobs, mayHaveGotIt))
}

// disagreements compares the status with the verdict, at a time when all work should have finished.
func (s *scenario) disagreements(v verdict, report ops.Report) (found []string) {
	subject, isUncertain := map[string]string{}, map[string]bool{}
	for _, j := range s.jobs {
		for _, name := range j.names() {
			subject[name], isUncertain[name] = j.String(), j.removal != nil && j.removal.isUncertain
		}
	}
	for _, r := range report.Receivers {
		if r.Owed+r.Failed > 0 && !isUncertain[r.Key] {
			found = append(found, fmt.Sprintf("%s has %d unfinished and %d failed deliveries", r.Key, r.Owed, r.Failed))
		}
	}
	reported := map[problem]int64{}
	for _, shown := range report.Problems {
		p := problem{shown.Kind, subject[shown.Receiver]}
		if shown.Kind == "unmatched" {
			p.subject = shown.Event
		}
		if shown.Kind == "crashing" && s.killedWorkers >= 3 { // that is true, and ends by itself
			continue
		}
		if v.problems[p] == nil && !isUncertain[shown.Receiver] {
			found = append(found, fmt.Sprintf("the status reports %s: %s", shown.Kind, shown.Text))
		}
		reported[p] += max(shown.Deliveries, 1)
	}
	for p, want := range v.problems {
		if p.kind == "came_back" { // it doesn't count the events
			want.least = min(want.least, 1)
		}
		if n := reported[p]; n < want.least || n > want.most {
			found = append(found, fmt.Sprintf("the status counts %d events as %s for %s, want %d to %d",
				n, p.kind, p.subject, want.least, want.most))
		}
	}
	if report.OK != (len(report.Problems) == 0) {
		found = append(found, fmt.Sprintf("the status says OK is %t, with %d problems", report.OK, len(report.Problems)))
	}
	slices.Sort(found)
	return found
}

func (j *job) String() string {
	text := strings.Join(j.names(), "→") + " on " + j.Event
	if j.Ordered {
		text += " (ordered)"
	}
	return text
}
