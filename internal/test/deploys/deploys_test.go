//go:build system || soak

package deploys

import (
	"flag"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/waybill-go/waybill/internal/test/release"
	"github.com/waybill-go/waybill/internal/test/soak"
	"github.com/waybill-go/waybill/internal/test/stores"
)

var (
	commit    = flag.String("commit", release.Checkout, "the commit to test")
	firstSeed = flag.Int("seed", 1, "the first seed of each plan")
	onlySteps = flag.String("steps", "", "the steps to play in this order, as in event,rename, instead of each plan's own")
	showLogs  = flag.Bool("logs", false, "show the whole log of each process after a failure")
)

// plan says which steps the scenarios of a kind play. The steps within each round are shuffled, so every seed has them all.
type plan struct {
	name      string
	rounds    []string
	seeds     int
	isUpgrade bool // the programs begin with the last release of Waybill
}

// A removal takes a minute, so the short plans only wait for it once.
var shortPlans = []plan{
	{name: "changes", seeds: 1, rounds: []string{"orphan", "event receiver rename rename-ordered lane move refused remove-undone"}},
	{name: "removals", seeds: 1, rounds: []string{"remove-backlog remove-idle replace", "orphan allowed", "comeback"}},
	{name: "upgrade", seeds: 1, isUpgrade: true, rounds: []string{"rename rename-ordered refused", "event rebuild"}},
}

const (
	changes  = "event event orphan receiver receiver rename rename-ordered lane move refused outage declare "
	removals = "remove remove-backlog remove-idle replace remove-undone "
)

// A scenario has to end within the hour in which new receivers get a new name's events, so a longer soak has more seeds.
var longPlans = []plan{
	{name: "mixed", seeds: soak.Longer(4), rounds: []string{
		changes + removals + "allowed", "settle", changes + "remove remove-slowly comeback comeback",
	}},
	{name: "upgrade", seeds: soak.Longer(3), isUpgrade: true, rounds: []string{
		"rebuild rebuild rename rename-ordered refused move lane receiver outage", changes + removals + "rebuild rebuild rebuild",
		"comeback rebuild",
	}},
}

// burst is how many events of each account are fired between two parts of a step.
var burst = soak.Size(3, 8)

func TestDeploys(t *testing.T) {
	build := func(commit string) string {
		return release.Build(t, commit, "internal/test/deploys/program", "internal/test/deploys", "internal/test/deploys/program")
	}
	builds := builds{old: build(release.Last), current: build(*commit)}
	// t.Parallel would only run one for each core, and the short scenarios mostly wait. The long ones are busier, and keep
	// firing while they wait, so their ordered receivers would never catch up on an overloaded machine.
	var scenarios errgroup.Group
	scenarios.SetLimit(soak.Size(9, min(9, 2*runtime.NumCPU())))
	for _, p := range soak.Size(shortPlans, longPlans) {
		for seed := *firstSeed; seed < *firstSeed+p.seeds; seed++ {
			for _, kind := range stores.Kinds() {
				scenarios.Go(func() error {
					t.Run(fmt.Sprintf("%s-%d/%s", p.name, seed, kind.Name), func(t *testing.T) { play(t, p, seed, kind.Name, builds) })
					return nil
				})
			}
		}
	}
	_ = scenarios.Wait() // they report to t
}

// builds has the paths of the program.
type builds struct{ old, current string }

// scenario is one service on its own database.
type scenario struct {
	*tables
	builds builds
	rand   *rand.Rand
	began  time.Time
	isIdle bool // no more events are fired for now

	api           *program
	workers       []*program
	instances     []*instance // by number
	killedWorkers int

	names       []string // of the events that the API fires
	allowed     []string // those that need no receiver
	focus       string   // the one that the current step is about
	apiDeclares bool     // the API declares the receivers too
	jobs        []*job
	named       int // how many names of receivers have been used
}

func play(t *testing.T, p plan, seed int, store string, builds builds) {
	s := &scenario{
		tables: newTables(t, store), builds: builds, began: time.Now(),
		rand: rand.New(rand.NewPCG(uint64(seed), uint64(crc32.ChecksumIEEE([]byte(p.name+store))))),
		api:  &program{name: "api", role: API, isOld: p.isUpgrade},
		workers: []*program{
			{name: "a", role: Worker, lanes: []string{"default", "a"}, isOld: p.isUpgrade},
			{name: "b", role: Worker, lanes: []string{"b1", "b2"}, isOld: p.isUpgrade},
		},
	}
	s.create()
	s.call(Migrate, version{isOld: p.isUpgrade})
	defer s.report()
	s.logf("first deploy")
	s.firstDeploy()
	for _, name := range s.shuffle(p.rounds) {
		if steps[name] == nil {
			t.Fatalf("there is no step %q: see steps_test.go", name)
		}
		s.logf("%s", name)
		steps[name](s)
	}
	s.logf("settle")
	s.settle()
	for _, p := range s.programs() {
		s.end(p.running, false)
	}
}

func (s *scenario) shuffle(rounds []string) (names []string) {
	if *onlySteps != "" {
		return strings.Split(*onlySteps, ",")
	}
	for _, round := range rounds {
		list := strings.Fields(round)
		for _, i := range s.rand.Perm(len(list)) {
			names = append(names, list[i])
		}
	}
	return names
}

func (s *scenario) programs() []*program { return append([]*program{s.api}, s.workers...) }

// usualLine matches what the processes log in a healthy scenario.
var usualLine = regexp.MustCompile(`^$| INFO |a role will create|a process was killed|leases expired`)

// report also runs after a failed step, because what has run twice by then often explains the failure.
func (s *scenario) report() {
	v := s.judge()
	for _, fault := range v.wrong {
		s.t.Error(fault)
	}
	s.logf("%d events: %d runs were required, %d forbidden, %d left open, and %d were due before a removal",
		s.count("fired"), v.duties[once], v.duties[never], v.duties[atMostOnce], v.duties[onceOrReported])
	if !s.t.Failed() {
		return
	}
	for _, in := range s.instances {
		lines := strings.Split(strings.TrimSpace(in.Log()), "\n")
		lines = slices.DeleteFunc(lines, func(line string) bool { return !*showLogs && usualLine.MatchString(line) })
		if text := strings.Join(lines, "\n"); *showLogs {
			s.t.Logf("%s has logged:\n%s", in.name, text)
		} else if text != "" {
			s.t.Logf("%s has logged:\n%s", in.name, lastLines(text))
		}
	}
	report := s.status()
	s.t.Logf("the status says OK is %t, with %d unfinished deliveries", report.OK, report.Owed)
	for _, p := range report.Problems {
		s.t.Logf("%s: %s", p.Kind, p.Text)
	}
}

// logf shows the accounts' numbers, by which a fault names its events.
func (s *scenario) logf(format string, args ...any) {
	fmt.Fprintf(s.t.Output(), "%5.1fs %v %s\n", time.Since(s.began).Seconds(), s.now().numbers, fmt.Sprintf(format, args...))
}
