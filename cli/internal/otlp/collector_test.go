package otlp

import (
	"strings"
	"testing"
)

func TestWrongCollectorOptionsAreOnlyWarnings(t *testing.T) {
	for _, name := range []string{"TIMEOUT", "COMPRESSION", "CERTIFICATE", "CLIENT_KEY"} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("OTEL_TRACES_EXPORTER", "otlp")
			t.Setenv("OTEL_EXPORTER_OTLP_"+name, "wrong")
			if c, err := collectorFromEnv(); c == nil || err == nil || !strings.Contains(err.Error(), name) {
				t.Errorf("the collector is %v, with the error %v", c, err)
			}
		})
	}
}
