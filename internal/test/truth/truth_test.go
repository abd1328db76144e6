package truth

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/soak"
	"github.com/waybill-go/waybill/ops"
)

var (
	scenarios        = soak.Size(4, soak.Longer(1000))
	scenariosOnMySQL = soak.Size(2, soak.Longer(100))

	seeds = flag.String("seeds", "", "the scenarios to run, as in 417 or 0-999")
)

const (
	tick         = 5 * time.Second  // between two looks at the steps and the ledger
	faultsEnd    = 22 * time.Minute // they begin in the first 3 minutes
	recoveryTime = 45 * time.Minute // more than the longest lease
)

func TestStatusTellsTheTruth(t *testing.T) {
	first, last := 0, scenarios-1
	if n, _ := fmt.Sscanf(*seeds, "%d-%d", &first, &last); n == 1 {
		last = first
	}
	shared := &fixture{endpoints: startEndpoints(t), totals: map[string]int{}}
	prepareCommands()
	t.Cleanup(func() {
		for _, name := range slices.Sorted(maps.Keys(shared.totals)) {
			t.Logf("%6d %s", shared.totals[name], name)
		}
	})
	play := func(t *testing.T, seed int, db database) {
		s := &scenario{fixture: shared, database: db, t: t, random: rand.New(rand.NewPCG(uint64(seed), 0)), began: time.Now()}
		s.play()
	}
	for seed := first; seed <= last; seed++ {
		bubble.Run(t, fmt.Sprint(seed), func(t *testing.T) { play(t, seed, newSQLite(t)) })
	}
	if *seeds == "" {
		last = scenariosOnMySQL - 1
	}
	for seed := first; seed <= last; seed++ {
		bubble.Run(t, fmt.Sprint("mysql/", seed), func(t *testing.T) { play(t, seed, newMySQL(t)) })
	}
}

// fixture is what all scenarios share.
type fixture struct {
	endpoints string // the URL of the server for webhooks

	totalsMu sync.Mutex
	totals   map[string]int
}

func (f *fixture) count(name string) {
	f.totalsMu.Lock()
	defer f.totalsMu.Unlock()
	f.totals[name]++
}

// scenario is one database with its programs. Only the goroutine of the test uses it, apart from the ledger.
type scenario struct {
	*fixture
	ledger
	t      *testing.T
	random *rand.Rand
	began  time.Time

	database
	stock     connection          // of a program that declares nothing
	queue     backend.TaskBackend // nil if each process has its own
	fromSQL   bool                // orders are inserted with SQL
	services  []*service
	processes sync.WaitGroup
	hasPaused bool

	steps    []step
	repairs  []func()
	story    []string
	mistakes []string // the classes, each once
}

type step struct {
	at time.Time
	do func()
}

func (s *scenario) play() {
	defer s.end()
	s.setUp()
	healthy := s.addIncidents()
	length := faultsEnd
	if healthy {
		s.count("scenarios without a fault")
		length = s.within(8*time.Minute, faultsEnd)
	}
	for at := s.within(0, 5*time.Minute); at < length; at += s.within(30*time.Second, 7*time.Minute) {
		s.after(at, s.check)
	}
	s.pass(length)
	s.check()
	s.followAdviceTooEarly()
	s.recover()
}

// after schedules a step.
func (s *scenario) after(wait time.Duration, do func()) {
	s.steps = append(s.steps, step{time.Now().Add(wait), do})
}

// pass lets time pass, and runs the steps that become due.
func (s *scenario) pass(length time.Duration) {
	for end := time.Now().Add(length); time.Now().Before(end); {
		time.Sleep(tick)
		synctest.Wait()
		s.judge()
		steps := s.steps
		s.steps = nil
		for _, step := range steps {
			if step.at.After(time.Now()) {
				s.steps = append(s.steps, step)
			} else {
				step.do()
			}
		}
	}
}

// statuses reads the status without declarations, and with those of one service.
func (s *scenario) statuses() map[string]*ops.Report {
	reports := map[string]*ops.Report{}
	service := pick(s, s.services)
	for name, st := range map[string]connection{"bridge": s.stock, service.name: service.store} {
		report, err := ops.Status(s.t.Context(), st, s.queue)
		s.must(err)
		reports[name] = report
	}
	return reports
}

// check compares the status with the oracle.
func (s *scenario) check() {
	want := s.judge()
	for program, report := range s.statuses() {
		s.count("checks: " + want.verdict.String())
		problems := slices.DeleteFunc(report.Problems, s.isAboutDroppedEvent)
		if want.verdict == notOK && (report.OK || len(problems) == 0) {
			s.mistake("false OK", want.cause, "%s status is OK, but %s", program, want.work)
		}
		for _, p := range problems {
			r := s.receiver(p.Receiver)
			switch {
			case s.isAboutSharedQueue(p):
			case want.verdict == ok:
				s.mistake("false alarm", p.Kind, "%s status: %s", program, p.Text)
			case r != nil && !r.isPlausible(p):
				s.mistake("wrong diagnosis", p.Kind, "%s status: %s\n%s", program, p.Text, p.Fix)
			}
		}
	}
}

// followAdviceTooEarly runs the advised commands while the faults last. That must not harm the other receivers.
func (s *scenario) followAdviceTooEarly() {
	healthy := slices.DeleteFunc(s.receivers(), func(r *receiver) bool { return !s.isHealthy(r) })
	if !s.followAdvice() {
		return
	}
	var probes []*work
	for _, r := range healthy {
		probes = append(probes, s.fireFor(r))
	}
	s.pass(2 * time.Minute)
	for _, w := range probes {
		if w.owed() {
			s.mistake("harmful advice", "a healthy receiver waits", "%s", w)
		}
	}
}

// isHealthy reports whether a new event must reach the receiver soon. In a shared queue, the worker of another service
// can get its message any number of times.
func (s *scenario) isHealthy(r *receiver) bool {
	isBusy := slices.ContainsFunc(r.works, (*work).owed)
	isPaused := r.service.lanePaused || slices.Contains(slices.Collect(maps.Values(r.paused)), true)
	return r.isServed() && r.troubled.IsZero() && len(r.answers) == 0 && !isBusy && !isPaused && !s.sharesQueue() &&
		!r.isOfSchedule()
}

// sharesQueue reports whether all services put their messages into the same queue.
func (s *scenario) sharesQueue() bool {
	return s.queue != nil && s.services[0].lane == waybill.DefaultLane
}

// recover ends the traffic and the faults. With the advised commands, all work must arrive and the status become OK.
func (s *scenario) recover() {
	s.steps = nil
	s.say("the traffic ends, and all faults are repaired")
	for _, repair := range s.repairs {
		repair()
	}
	s.endWaits()
	for end := time.Now().Add(recoveryTime); s.missing() != nil; s.pass(time.Minute) {
		if time.Now().After(end) {
			s.mistake("lost work", s.judge().cause, "%s", s.missing())
			return
		}
		if s.followAdvice() {
			s.endPauses()
		}
	}
	s.followAdvice() // some problems stay until they are dismissed
	for end := time.Now().Add(2 * slack); s.judge().verdict == either && time.Now().Before(end); {
		s.pass(tick)
	}
	s.check()
}

func (s *scenario) say(format string, args ...any) {
	text := strings.ReplaceAll(fmt.Sprintf(format, args...), "\n", "\n         ")
	s.story = append(s.story, time.Now().UTC().Format(time.TimeOnly)+" "+text)
}

// mistake adds the first mistake of each class to the story.
func (s *scenario) mistake(kind, class, format string, args ...any) {
	if !slices.Contains(s.mistakes, kind) {
		s.mistakes = append(s.mistakes, kind)
	}
	if name := kind + ": " + class; !slices.Contains(s.mistakes, name) {
		s.mistakes = append(s.mistakes, name)
		s.say("%s (%s): %s", strings.ToUpper(kind), class, fmt.Sprintf(format, args...))
	}
}

// end stops all processes, and reports the scenario.
func (s *scenario) end() {
	for _, service := range s.services {
		service.stop(service.running...)
	}
	s.processes.Wait()
	for _, violation := range s.violations {
		s.mistake("wrong delivery", violation.class, "%s", violation.text)
	}
	s.count("scenarios")
	for _, name := range s.mistakes {
		s.count("scenarios with " + name)
		s.t.Fail()
	}
	s.t.Log("\n" + strings.Join(s.story, "\n") + "\n" + s.summary())
}

func (s *scenario) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *scenario) within(least, most time.Duration) time.Duration {
	return (least + time.Duration(s.random.Int64N(int64(most-least)))).Truncate(time.Second)
}

func (s *scenario) oneIn(n int) bool { return s.random.IntN(n) == 0 }

func pick[T any](s *scenario, from []T) T { return from[s.random.IntN(len(from))] }
