// Package otlp sends the traces of the commands to an OpenTelemetry collector.
//
// It has its own client for OTLP over HTTP, because OpenTelemetry's client would add gRPC and 20 MB to each
// program. The client reads the standard variables OTEL_*.
package otlp

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace"
	"go.opentelemetry.io/otel/sdk/resource"
	sdk "go.opentelemetry.io/otel/sdk/trace"

	"github.com/waybill-go/waybill/internal/base/buildinfo"
)

const (
	flushWait = 3 * time.Second  // how long a stop waits for the collector
	warnAgain = 10 * time.Minute // between two warnings
)

// noProvider is what OpenTelemetry has until the program sets a tracer provider.
var noProvider = otel.GetTracerProvider()

// Start sends spans to an OpenTelemetry collector, if the standard variables ask for it.
// A program that has a tracer provider keeps it. A mistake in the variables is only a warning,
// because deliveries are more important.
func Start(program string, log *slog.Logger) (stop func()) {
	c, err := collectorFromEnv()
	if err != nil && c == nil {
		log.Warn("tracing is off", "error", err)
	} else if err != nil {
		log.Warn("a setting for tracing is ignored", "error", err)
	}
	if c == nil || otel.GetTracerProvider() != noProvider {
		return func() {}
	}
	var next atomic.Int64 // when the next warning is due, in Unix nanoseconds
	otel.SetErrorHandler(otel.ErrorHandlerFunc(func(err error) {
		now, due := time.Now(), next.Load()
		if now.UnixNano() >= due && next.CompareAndSwap(due, now.Add(warnAgain).UnixNano()) {
			log.Warn("tracing failed", "error", err)
		}
	}))
	ctx := context.Background()
	about, err := resource.New(ctx,
		resource.WithTelemetrySDK(),
		resource.WithAttributes(
			attribute.String("service.name", program),
			attribute.String("service.version", buildinfo.Read().Version),
		),
		resource.WithFromEnv(),
	)
	if err != nil {
		otel.Handle(err)
	}
	provider := sdk.NewTracerProvider(sdk.WithBatcher(otlptrace.NewUnstarted(c)), sdk.WithResource(about))
	otel.SetTracerProvider(provider)
	return func() {
		ctx, cancel := context.WithTimeout(ctx, flushWait)
		defer cancel()
		if err := provider.Shutdown(ctx); err != nil {
			otel.Handle(fmt.Errorf("the last spans were not sent within %s: %w", flushWait, err))
		}
	}
}
