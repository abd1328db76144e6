package truth

import (
	"maps"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/cli"
	"github.com/waybill-go/waybill/internal/test/advice"
)

// changesNothing matches advice that only shows something, or that starts a process, as the repair does.
var changesNothing = regexp.MustCompile(
	`^bridge (status|list|show|running|processes|receivers|subscriptions|size|run|relay|worker)\b|--dry-run`)

// followAdvice runs the command of each problem, and reports whether one could change something.
func (s *scenario) followAdvice() (ran bool) {
	fixes := map[string]bool{}
	for _, report := range s.statuses() {
		for _, p := range report.Problems {
			if p.Kind == "unmatched" { // the text has the command for a wrong name, and Fix is for a missing receiver
				p.Fix = strings.Split(p.Text, "`")[1]
			}
			fixes[p.Fix] = true
		}
	}
	for _, fix := range slices.Sorted(maps.Keys(fixes)) {
		for line := range strings.SplitSeq(fix, " && ") {
			if line = strings.Replace(advice.Plain(line), " --namespace waybill", "", 1); !changesNothing.MatchString(line) {
				s.count("advised commands")
				s.runAdvised(line)
				ran = true
			}
		}
	}
	return ran
}

func (s *scenario) runAdvised(line string) {
	if output, failed := s.execute(line); failed {
		s.mistake("harmful advice", "the command fails", "%s: %s", line, output)
	}
	words := strings.Fields(line)
	if r := s.receiver(words[len(words)-1]); r != nil && words[1] == "pause" {
		r.paused[""], r.pausedByAdvice = true, true
	}
	if words[1] == "dismiss" && s.misspelled != nil && strings.Contains(line, s.misspelled.event) {
		s.misspelled = nil
	}
}

// endPauses resumes the receivers that were paused "until it works again".
func (s *scenario) endPauses() {
	for _, r := range s.declared {
		if r.pausedByAdvice {
			s.command("bridge resume --receiver " + r.name)
			r.paused[""], r.pausedByAdvice = false, false
		}
	}
}

// endWaits is what an operator does who has repaired a destination, even if the status has no problem.
func (s *scenario) endWaits() {
	s.endPauses()
	for _, r := range s.receivers() {
		if r.style == webhook && s.missing() != nil {
			s.command("bridge retry --now --receiver " + r.name)
		}
	}
}

// command runs a command that must succeed.
func (s *scenario) command(line string) {
	if output, failed := s.execute(line); failed {
		s.t.Fatalf("%s: %s", line, output)
	}
}

var (
	commandLine sync.Mutex // guards os.Args, os.Stdout and os.Stderr
	shellWord   = regexp.MustCompile(`'[^']*'|\S+`)
)

// execute runs a command line. It uses the program of the receiver that the line names, because a replay needs that.
func (s *scenario) execute(line string) (output string, failed bool) {
	reg, args := waybill.NewRegistry(""), []string(nil)
	for _, word := range shellWord.FindAllString(line, -1)[1:] {
		args = append(args, strings.Trim(word, "'"))
		if r := s.receiver(word); r != nil && args[0] == "replay" {
			reg = s.declare(r.service)
		}
	}
	out, err := os.Create(filepath.Join(s.t.TempDir(), "output"))
	s.must(err)
	defer out.Close()

	commandLine.Lock()
	ownArgs, stdout, stderr := os.Args, os.Stdout, os.Stderr
	os.Args, os.Stdout, os.Stderr = append([]string{"bridge", "--store", s.url()}, args...), out, out
	status := cli.Main(reg)
	os.Args, os.Stdout, os.Stderr = ownArgs, stdout, stderr
	commandLine.Unlock()

	printed, err := os.ReadFile(out.Name())
	s.must(err)
	firstLine, _, _ := strings.Cut(string(printed), "\n")
	s.say("$ %s: %s", line, firstLine)
	return string(printed), status != 0
}

// prepareCommands starts the goroutines of package signal, which never end and so must not start in simulated time.
func prepareCommands() {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt)
	signal.Stop(signals)
}
