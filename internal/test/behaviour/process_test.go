//go:build system || soak

package behaviour

import (
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/process"
)

// program is one process of the program in the folder of that name.
type program struct {
	*process.Process
	t       *testing.T
	input   io.Writer
	parsed  int // bytes of its output
	reports map[Kind][]Report
	atOnce  int // the most runs that were blocked at the same time
}

// starting lets two programs start at a time, so that their migrations don't starve the scenarios that are running.
var starting = make(chan struct{}, 2)

func startProgram(t *testing.T, path string, config Config) *program {
	starting <- struct{}{}
	defer func() { <-starting }()
	p := &program{t: t, reports: map[Kind][]Report{}}
	argument, err := json.Marshal(config)
	p.must(err)
	cmd := exec.Command(path, string(argument))
	cmd.Env = append(os.Environ(), "GOMAXPROCS=1") // further threads would spend their time looking for work
	p.input, err = cmd.StdinPipe()
	p.must(err)
	p.Process, err = process.Start(cmd)
	p.must(err)
	t.Cleanup(p.Kill)
	p.do(List) // waits until the store is open
	return p
}

// do sends a command and returns its answer.
func (p *program) do(verb Verb, jobs ...Job) Report {
	before := p.count(Done)
	p.send(verb, jobs...)
	poll.Until(p.t, "the program answers the command "+string(verb), func() bool { return p.count(Done) > before })
	return p.reports[Done][before]
}

// send doesn't wait for the answer.
func (p *program) send(verb Verb, jobs ...Job) {
	p.must(json.NewEncoder(p.input).Encode(Command{verb, jobs}))
}

// count returns how many reports of a kind this process has made.
func (p *program) count(kind Kind) int {
	if !p.Running() {
		p.t.Fatalf("the program has exited with status %d:\n%s", p.Status(), p.Log())
	}
	p.read()
	return len(p.reports[kind])
}

func (p *program) read() {
	for line := range strings.Lines(p.Output()[p.parsed:]) {
		if !strings.HasSuffix(line, "\n") {
			break
		}
		p.parsed += len(line)
		var report Report
		p.must(json.Unmarshal([]byte(line), &report))
		p.reports[report.Kind] = append(p.reports[report.Kind], report)
		p.atOnce = max(p.atOnce, len(p.reports[Blocked])-len(p.reports[Unblocked]))
	}
}

func (p *program) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}
