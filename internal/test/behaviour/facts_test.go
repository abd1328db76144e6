//go:build system || soak

package behaviour

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// facts are what a user saw in a scenario, as in "starts of first": "2".
type facts map[string]string

const stuck = "stuck waiting until"

// collect adds the facts that every scenario has.
func (s *side) collect() {
	outcomes := s.do(List).Outcomes
	starts := map[int64]int{}
	for _, p := range append(s.earlier, s.program) {
		s.note("runs at once, in each process", p.atOnce)
		for _, run := range p.reports[Started] {
			starts[run.Event]++
			if job := s.jobs[run.Event]; s.config.Receivers[job.Receiver].Ordered {
				s.note("order of starts for key "+job.Key, job.Name)
			}
		}
	}
	values := map[string][]string{}
	anyStarted := false
	for event, job := range s.jobs {
		add := func(fact string, value any) { values[fact+job.Name] = append(values[fact+job.Name], fmt.Sprint(value)) }
		outcome, found := outcomes[event]
		switch {
		case !found:
			outcome.Status = "missing"
		case !outcome.Status.Settled(): // whether it is pending, queued or running can change at any moment
			outcome.Status = "unfinished"
		}
		add("starts of ", starts[event])
		add("outcome of ", outcome.Status)
		add("attempts of ", outcome.Attempts)
		add("failure events of ", outcome.FailureEvents)
		if s.config.Receivers[job.Receiver].OnTx {
			add("committed writes of ", outcome.Writes)
		}
		anyStarted = anyStarted || (job.Receiver == troubled && starts[event] > 0)
	}
	for fact, list := range values {
		slices.Sort(list)
		for _, value := range list {
			s.note(fact, value)
		}
	}
	if !anyStarted && s.facts[stuck] == "" {
		s.note(stuck, "any job of the troubled receiver starts")
	}
}

// noteDetails ends a scenario with the pauses, and with the story of each job as its receiver, the hooks and the history
// tell it. Each job needs its own name. Leave out those whose story depends on chance, as it does after a timeout.
func (s *side) noteDetails(leaveOut ...int64) {
	s.do(Stop) // hooks are called after the store has the outcome
	s.awaitReports(1, Stopped)
	add := func(fact string, event int64, value string) {
		if job := s.jobs[event]; job.Receiver == troubled && !slices.Contains(leaveOut, event) {
			s.note(fact+job.Name, value)
		}
	}
	var hooks []Report
	for _, p := range append(s.earlier, s.program) {
		hooks = append(hooks, p.reports[Hooked]...)
		for _, r := range p.reports[Started] {
			add("runs of ", r.Event, s.describe(r.Run))
		}
	}
	// The next run can begin before the hook Acked is called.
	slices.SortFunc(hooks, func(a, b Report) int { return strings.Compare(a.Hook, b.Hook) })
	for _, r := range hooks {
		add("hooks of ", r.Event, r.Hook)
	}
	stored := s.do(Inspect)
	for _, a := range slices.Backward(stored.History) {
		text, _, _ := strings.Cut(a.Error, "\n") // without the stack of a panic
		add("history of ", a.EventID, fmt.Sprintf("%s(attempts %d, as %q, answer %q, error %q)",
			a.Outcome, a.Attempts, a.DeferredAs, a.Answer, text))
	}
	for _, p := range stored.Pauses {
		if length := p.Until.Sub(p.Since).Round(time.Minute); length > 10*time.Minute { // a brief one may have ended already
			s.note("pause of "+p.Receiver, fmt.Sprintf("%s for %s", p.Cause, length))
		}
	}
}

func (s *side) describe(run Run) string {
	text := fmt.Sprintf("attempt %d", run.Attempt)
	if run.WasDeferred {
		text += " after a deferral"
	}
	if run.LostRuns > 0 {
		text += fmt.Sprintf(" with %d lost", run.LostRuns)
	}
	var call []string
	for _, event := range run.Call {
		call = append(call, s.jobs[event].Name)
	}
	if call != nil {
		text += " in [" + strings.Join(call, ", ") + "]"
	}
	return text
}

// A difference is a fact that two sides disagree about. The value of a fact that a side doesn't have is empty.
type difference struct{ fact, was, now string }

func differences(was, now facts) (found []difference) {
	all := maps.Clone(was)
	maps.Copy(all, now)
	for _, fact := range slices.Sorted(maps.Keys(all)) {
		if was[fact] != now[fact] {
			found = append(found, difference{fact, was[fact], now[fact]})
		}
	}
	return found
}

func (f facts) String() (text string) {
	for _, fact := range slices.Sorted(maps.Keys(f)) {
		text += fmt.Sprintf("\n%s: %s", fact, f[fact])
	}
	return text
}
