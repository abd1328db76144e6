//go:build matrix

package matrix

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"text/tabwriter"

	"github.com/redis/go-redis/v9/logging"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/cli"
)

func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) == "bridge" {
		os.Exit(cli.Main(waybill.NewRegistry("")))
	}
	if _, err := exec.LookPath("micromamba"); err != nil {
		fmt.Fprintln(os.Stderr, "the matrix installs its servers from conda-forge: install micromamba and add it to PATH")
		os.Exit(1)
	}
	logging.Disable()
	status := m.Run()
	suites.print("suite\tserver\ttime\tresult")
	takeovers.print("inbox\tfault\tgap\tresult")
	failovers.print("failover\tprogram\tservers\tgap\tcaught up\tevents\tlost\trepeats\tresult")
	if len(failovers.rows) > 0 {
		fmt.Print(legend)
	} else if len(suites.rows)+len(takeovers.rows) == 0 && status == 0 {
		fmt.Fprintln(os.Stderr, "no part has this name: CONTRIBUTING.md lists the values of RUN")
		status = 1
	}
	os.Exit(status)
}

const legend = `
servers:   from the failure until the servers worked again
gap:       from then until a new event was delivered
caught up: the longest wait of any event, counted from then
`

var suites, failovers, takeovers table

// table is a part of the summary.
type table struct {
	mu   sync.Mutex
	rows []string
}

func (t *table) add(ok bool, format string, cells ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	result := "\tFAIL"
	if ok {
		result = "\tok"
	}
	t.rows = append(t.rows, fmt.Sprintf(format, cells...)+result)
}

func (t *table) print(header string) {
	if len(t.rows) == 0 {
		return
	}
	slices.Sort(t.rows)
	out := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintf(out, "\n%s\n%s\n", header, strings.Join(t.rows, "\n"))
	out.Flush()
}

// part returns the name of a subtest.
func part(t *testing.T) string {
	_, name, _ := strings.Cut(t.Name(), "/")
	return name
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
