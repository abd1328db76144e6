package manual_test

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/metrics"
)

var description = regexp.MustCompile(`fqName: "(\w+)", help: "([^"]*)".* constLabels: {}, variableLabels: {([^}]*)}`)

// The table must list all metrics with their labels and help texts.
func TestMetricsTable(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		page, err := os.ReadFile(docs + "operate/metrics.md")
		if err != nil {
			t.Fatal(err)
		}
		st := sqlitetest.Memory(t, waybill.NewRegistry("shop"))
		descriptions := make(chan *prometheus.Desc)
		go func() {
			defer close(descriptions)
			metrics.New(metrics.Config{Store: st, Backlog: true}).Describe(descriptions)
		}()
		rows := 0
		for found := range descriptions {
			parts := description.FindStringSubmatch(found.String())
			if parts == nil {
				t.Fatalf("cannot read %s", found)
			}
			rows++
			row := fmt.Sprintf("| `%s` | %s | %s |", parts[1], strings.ReplaceAll(parts[3], ",", ", "), strings.TrimSuffix(parts[2], "."))
			if !strings.Contains(string(page), row) {
				t.Errorf("operate/metrics.md lacks this row:\n%s", row)
			}
		}
		if listed := strings.Count(string(page), "\n| `waybill_"); listed != rows {
			t.Errorf("operate/metrics.md lists %d metrics, want %d", listed, rows)
		}
	})
}
