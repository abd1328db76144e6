package monitoring_test

import (
	"os"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
)

const alertsFile = "../../../deploy/prometheus/alerts.yaml"

// promTest is a test of promtool.
type promTest struct {
	Name     string       `yaml:"name"`
	Interval string       `yaml:"interval"`
	Series   []promSeries `yaml:"input_series"`
	Queries  []promQuery  `yaml:"promql_expr_test"`
}

type promSeries struct {
	Series string `yaml:"series"`
	Values string `yaml:"values"`
}

type promQuery struct {
	Expr    string       `yaml:"expr"`
	At      string       `yaml:"eval_time"`
	Samples []promSample `yaml:"exp_samples"`
}

type promSample struct {
	Labels string  `yaml:"labels"`
	Value  float64 `yaml:"value"`
}

// The runbook has the section that an alert links to.
func TestRunbookSections(t *testing.T) {
	t.Parallel()
	runbook, err := os.ReadFile("../../../docs/operate/runbook.md")
	if err != nil {
		t.Fatal(err)
	}
	sections := map[string]bool{}
	for line := range strings.Lines(string(runbook)) {
		if title, ok := strings.CutPrefix(strings.TrimSpace(line), "## "); ok {
			sections[strings.NewReplacer(" ", "-", ",", "").Replace(strings.ToLower(title))] = true
		}
	}
	for _, rule := range readAlerts(t) {
		const page = "https://github.com/waybill-go/waybill/blob/main/docs/operate/runbook.md#"
		if section, ok := strings.CutPrefix(rule.Annotations["runbook_url"], page); !ok || !sections[section] {
			t.Errorf("%s links to %s, and there is no such section", rule.Alert, rule.Annotations["runbook_url"])
		}
	}
}

type alertRule struct {
	Alert       string            `yaml:"alert"`
	Expr        string            `yaml:"expr"`
	Labels      map[string]string `yaml:"labels"`
	Annotations map[string]string `yaml:"annotations"`
}

func readAlerts(t *testing.T) []alertRule {
	t.Helper()
	var file struct {
		Groups []struct {
			Rules []alertRule `yaml:"rules"`
		} `yaml:"groups"`
	}
	data, err := os.ReadFile(alertsFile)
	if err == nil {
		err = yaml.Load(data, &file)
	}
	if err != nil {
		t.Fatal(err)
	}
	return file.Groups[0].Rules
}
