//go:build system || soak

package deploys

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/waybill-go/waybill/internal/feature/heartbeat"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/ops"
)

// patience limits each wait. The longest is that for a removal, which takes about a minute.
const patience = 4 * time.Minute

// version is a release of a program, and what it is built with.
type version struct {
	Release
	isOld bool // it is built with the last release of Waybill
}

// program is the API or one of the workers.
type program struct {
	name, role string
	lanes      []string // no other program has them, because a shared lane would make new receivers look like replacements
	isOld      bool     // its next version is built with the last release of Waybill
	removed    []string // the names that its next version removes

	deployed version
	running  *instance // nil while it is down
}

// instance is one process of a program.
type instance struct {
	*process.Process
	version
	name, role string
	number     int
	began      time.Time
	mayEnd     bool // its end is no surprise
	killedAt   time.Time
}

func (v version) declares(job int) bool {
	return slices.ContainsFunc(v.Receivers, func(r Receiver) bool { return r.Job == job })
}

func (s *scenario) command(role string, v version) *exec.Cmd {
	config, err := json.Marshal(Config{Role: role, Store: s.store, Address: s.address, Process: len(s.instances), Release: v.Release})
	s.check(err)
	if v.isOld {
		return exec.Command(s.builds.old, string(config))
	}
	return exec.Command(s.builds.current, string(config))
}

// call runs a role that ends by itself, and returns its output.
func (s *scenario) call(role string, v version) string {
	p, err := process.Start(s.command(role, v))
	s.check(err)
	defer p.Kill()
	if !p.Wait(patience) || p.Status() != 0 {
		s.t.Fatalf("%s has failed: %s", role, p.Log())
	}
	return p.Output()
}

func (s *scenario) status() (report ops.Report) {
	s.check(json.Unmarshal([]byte(s.call(Status, version{})), &report))
	return report
}

// launch starts a process, and doesn't wait for it.
func (s *scenario) launch(p *program, v version) *instance {
	number := len(s.instances)
	in := &instance{version: v, name: fmt.Sprint(p.name, "#", number), role: p.role, number: number, began: time.Now()}
	s.load(2 * burst)
	var err error
	in.Process, err = process.Start(s.command(p.role, v))
	s.check(err)
	s.t.Cleanup(in.Kill)
	s.instances = append(s.instances, in)
	s.logf("  start %s: %s", in.name, v)
	return in
}

// start starts a version beside the one that may be running, and waits until it is ready.
func (s *scenario) start(p *program, v version) {
	if p.role == Worker {
		s.noteStart(v)
	}
	for {
		in := s.launch(p, v)
		in.mayEnd = s.mayBeRefused(in)
		s.await(in.name+" to start", func() bool { return in.isReady() || in.mayEnd && !in.Running() })
		if in.isReady() {
			in.mayEnd, p.deployed, p.running = false, v, in
			return
		}
		if !strings.Contains(in.Log(), "Rename") {
			s.t.Fatalf("%s has ended:\n%s", in.name, in.Log())
		}
		time.Sleep(5 * time.Second) // as a supervisor would
	}
}

func (in *instance) isReady() bool { return strings.Contains(in.Output(), Ready) }

// mayBeRefused reports whether a process could look like a replacement. A killed worker counts as running for a while, and
// it may have had a receiver that has since left the lane.
func (s *scenario) mayBeRefused(in *instance) bool {
	for _, killed := range s.instances {
		if in.role != Worker || killed.role != Worker || killed.killedAt.IsZero() || in.began.Sub(killed.killedAt) > 2*heartbeat.Alive {
			continue
		}
		for _, had := range killed.Receivers {
			takesItsPlace := func(r Receiver) bool { return r.Lane == had.Lane && r.Event == had.Event }
			if !in.declares(had.Job) && !slices.Contains(in.Removed, had.Name) && slices.ContainsFunc(in.Receivers, takesItsPlace) {
				return true
			}
		}
	}
	return false
}

// end stops or kills a process, if there is one.
func (s *scenario) end(in *instance, kill bool) {
	if in == nil {
		return
	}
	in.mayEnd = true
	s.load(burst)
	if kill {
		s.logf("  kill %s", in.name)
		in.Kill()
		in.killedAt = time.Now()
		if in.role == Worker {
			s.killedWorkers++
		}
		return
	}
	s.logf("  stop %s", in.name)
	in.Signal(syscall.SIGTERM)
	s.await(in.name+" to stop", func() bool { return !in.Running() })
	if in.Status() != 0 {
		s.t.Fatalf("%s has stopped with status %d:\n%s", in.name, in.Status(), in.Log())
	}
}

// await waits for a condition, and ends the scenario if a process fails in the meantime.
func (s *scenario) await(what string, condition func() bool) {
	if !s.eventually(condition) {
		s.t.Fatalf("waited %s for %s", patience, what)
	}
}

func (s *scenario) eventually(condition func() bool) bool {
	for began := time.Now(); time.Since(began) < patience; {
		for _, in := range s.instances {
			if !in.mayEnd && !in.Running() {
				s.t.Fatalf("%s has ended:\n%s", in.name, lastLines(in.Log()))
			}
		}
		if condition() {
			return true
		}
		s.load(1)
		time.Sleep(min(50*time.Millisecond+time.Since(began)/5, 3*time.Second))
	}
	return false
}

func lastLines(text string) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	return strings.Join(lines[max(0, len(lines)-10):], "\n")
}

func (v version) String() string {
	parts := slices.Clone(v.Events)
	for _, r := range v.Receivers {
		parts = append(parts, fmt.Sprintf("%s@%s", strings.Join(r.names(), "→"), r.Lane))
	}
	for _, name := range v.Removed {
		parts = append(parts, "-"+name)
	}
	if v.isOld {
		parts = append(parts, "(last release)")
	}
	return strings.Join(parts, " ")
}

// names returns the former names, and then the current one.
func (r Receiver) names() []string { return append(slices.Clip(r.Former), r.Name) }
