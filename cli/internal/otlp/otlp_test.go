package otlp

import (
	"log/slog"
	"os"
	"strings"
	"testing"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/trace/noop"
	"go.uber.org/goleak"

	"github.com/waybill-go/waybill/internal/test/loopback"
)

// The tests are not parallel, because they change the environment.
func TestMain(m *testing.M) {
	for _, variable := range os.Environ() { // they would configure the collector under test
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "OTEL_") {
			os.Unsetenv(name)
		}
	}
	goleak.VerifyTestMain(m)
}

func TestCollectorFromEnv(t *testing.T) {
	const (
		endpoint = "OTEL_EXPORTER_OTLP_ENDPOINT="
		traces   = "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT="
	)
	for _, c := range []struct {
		env  []string
		url  string // empty if tracing is off
		fail string
	}{
		{nil, "", ""},
		{[]string{"OTEL_SERVICE_NAME=shop", "OTEL_TRACES_SAMPLER=always_on"}, "", ""},
		{[]string{endpoint + "http://otel:4318"}, "http://otel:4318/v1/traces", ""},
		{[]string{endpoint + "https://otel/base/"}, "https://otel/base/v1/traces", ""},
		{[]string{endpoint + "http://other", traces + "http://otel/spans"}, "http://otel/spans", ""},
		{[]string{"OTEL_TRACES_EXPORTER=otlp"}, "http://localhost:4318/v1/traces", ""},
		{[]string{endpoint + "http://otel:4318", "OTEL_TRACES_EXPORTER=none"}, "", ""},
		{[]string{endpoint + "http://otel:4318", "OTEL_SDK_DISABLED=true"}, "", ""},
		{[]string{"OTEL_TRACES_EXPORTER=zipkin"}, "", "use otlp or none"},
		{[]string{endpoint + "http://otel:4317", "OTEL_EXPORTER_OTLP_PROTOCOL=grpc"}, "", "use http/protobuf"},
		{[]string{endpoint + "otel:4318"}, "", "not a URL"},
		{[]string{endpoint + "http://ann:topsecret@ot el"}, "", "not a URL"},
	} {
		t.Run(strings.Join(c.env, " "), func(t *testing.T) {
			for _, variable := range c.env {
				name, value, _ := strings.Cut(variable, "=")
				t.Setenv(name, value)
			}
			got, err := collectorFromEnv()
			switch {
			case c.fail != "":
				if err == nil || !strings.Contains(err.Error(), c.fail) || strings.Contains(err.Error(), "topsecret") {
					t.Errorf("the error is %v, want %q", err, c.fail)
				}
			case err != nil || (got != nil) != (c.url != "") || (got != nil && got.url != c.url):
				t.Errorf("the collector is %+v, %v; want %q", got, err, c.url)
			}
		})
	}
}

func TestProgramKeepsItsTracerProvider(t *testing.T) {
	own := noop.NewTracerProvider()
	otel.SetTracerProvider(own)
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", "http://"+loopback.Closed())
	Start("shop", slog.Default())()
	if got := otel.GetTracerProvider(); got != own {
		t.Errorf("the tracer provider is %T", got)
	}
}
