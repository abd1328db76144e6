//go:build system || soak

package compat

import (
	"context"
	"fmt"
	"testing"

	"github.com/waybill-go/waybill/internal/connect/admin"
	"github.com/waybill-go/waybill/metrics"
)

func TestCompatibleAdminRoutes(t *testing.T) {
	t.Parallel()
	handler, err := admin.Handler(admin.Config{
		Live: func() error { return nil }, Ready: func(context.Context) error { return nil },
		Metrics: metrics.New(metrics.Config{Store: openStore(t)}), Pprof: true,
	})
	check(t, err)
	var facts []string
	for _, target := range []string{"/livez", "/readyz"} {
		answer := ask(t.Context(), handler, "GET", target)
		facts = append(facts, fmt.Sprintf("GET %s %d %q", target, answer.Code, answer.Body))
	}
	for _, target := range []string{"/metrics", "/debug/pprof/heap", "/debug/pprof/profile?seconds=0.01", "/debug/pprof/", "/debug/pprof/trace?seconds=0.01"} {
		facts = append(facts, fmt.Sprintf("GET %s %d", target, ask(t.Context(), handler, "GET", target).Code))
	}
	Check(t, "admin", facts)
}
