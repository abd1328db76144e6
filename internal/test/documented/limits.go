// Package documented lets tests compare docs/size-limits.md with the code.
package documented

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// limitsOfPackages has the limits that need a server or much time for a trial. Their packages compare them
// with their constants. The test of package manual tries all others.
var limitsOfPackages = map[string][]string{
	"cli": {
		"line of a file",
		"`fire --max-mib`",
		"log lines buffered while the output is blocked",
		"events of `demo --file`",
		"size of `demo --file`",
		"lines of `--arrivals-from`",
	},
	"declare": {
		"receivers file",
		"fields and items of a receivers file",
		"values in a receivers file, after expanding aliases",
		"size of a receivers file, after expanding aliases",
	},
	"web": {
		"users file of the dashboard",
		"body of a request",
		"payload on a page of the dashboard",
	},
	"textfile": {"certificate or key file"},
	"sizing": {
		"rows of `simulate`",
		"steps of `simulate`",
		"workers of `simulate`",
		"relays of `simulate`",
		"lease that `size` calculates",
	},
	"ops":     {"deliveries that one dry run can select"},
	"waybill": {"`claimed_by` of a message"},
	"amqp": {
		"body in the outbox for RabbitMQ 3",
		"body in the outbox for RabbitMQ 4",
		"headers in the outbox for RabbitMQ",
		"names in the outbox for RabbitMQ",
	},
	"httpreceiver": {
		"headers of an HTTP response",
		"body of an HTTP response",
		"`Retry-After`",
	},
	"execreceiver": {"each output of a command"},
	"incoming":     {"incoming row"},
	"worker":       {"stored answer"},
	"stored":       {"stored error"},
}

// Limit is a row of the page.
type Limit struct {
	What     string
	Number   int
	Unit     string
	Compared bool // a package passes it to CompareLimits
}

var row = regexp.MustCompile(`(?m)^\| ([^|]+) \| ([\d,]+) ?(\w*) \|`)

// Limits returns the rows of the page.
func Limits(t *testing.T) (limits []Limit) {
	t.Helper()
	compared := slices.Concat(slices.Collect(maps.Values(limitsOfPackages))...)
	for _, match := range row.FindAllStringSubmatch(readPage(t), -1) {
		number, err := strconv.Atoi(strings.ReplaceAll(match[2], ",", ""))
		if err != nil {
			t.Fatal(err)
		}
		what := match[1]
		limits = append(limits, Limit{What: what, Number: number, Unit: match[3], Compared: slices.Contains(compared, what)})
	}
	return limits
}

// readPage finds the page from the folder of any package.
func readPage(t *testing.T) string {
	t.Helper()
	for up := range 5 {
		if page, err := os.ReadFile(filepath.Join(strings.Repeat("../", up), "docs", "size-limits.md")); err == nil {
			return string(page)
		}
	}
	t.Fatal("no folder above this package has docs/size-limits.md")
	return ""
}

var units = map[string]int64{
	"": 1, "bytes": 1, "KiB": 1 << 10, "MiB": 1 << 20, "hours": int64(time.Hour), "years": int64(365 * 24 * time.Hour),
}

// CompareLimits checks all limits of a package. A time is a time.Duration.
func CompareLimits(t *testing.T, packageName string, values map[string]int64) {
	t.Helper()
	onPage := map[string]int64{}
	for _, limit := range Limits(t) {
		if slices.Contains(limitsOfPackages[packageName], limit.What) {
			onPage[limit.What] = int64(limit.Number) * units[limit.Unit]
		}
	}
	if !maps.Equal(values, onPage) {
		t.Errorf("the code has the limits\n%v\nand docs/size-limits.md has\n%v", values, onPage)
	}
}
