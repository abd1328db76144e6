package amqp_test

import (
	"testing"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/backend/backendtest"
)

func TestConformance(t *testing.T) {
	t.Parallel()
	onOneType(t, amqp.Options{}, func(t *testing.T, opts amqp.Options) {
		backendtest.Run(t, func(t *testing.T, s backendtest.Setup) backendtest.Harness { return harness(t, s, opts) })
	})
}

func harness(t *testing.T, s backendtest.Setup, opts amqp.Options) backendtest.Harness {
	t.Helper()
	b := setup(t, opts, "")
	opts.Logger = s.Log
	queueType := "quorum"
	if opts.Classic {
		queueType = "classic"
	}
	return backendtest.Harness{
		Backend:        open(t, b.proxiedURL, opts),
		Queue:          queue,
		Large:          2000,
		FIFO:           true,
		Redelivers:     true,
		ReportsNotSent: true,
		Inject: func(t *testing.T, body []byte) {
			if err := b.connect(t).Publish("", queue, true, false, amqp091.Publishing{MessageId: "1/2026-11-30T09:00:00.000001Z", Body: body}); err != nil {
				t.Fatal(err)
			}
		},
		Foreign: func(t *testing.T, n int) (kept func() int) {
			b.publishForeign(t, n)
			return func() int { return len(b.peekForeign(t)) }
		},
		Process: queueType + " " + b.url,
		Hang: func(*testing.T) (release func()) {
			b.proxy.Hold()
			return b.proxy.Restore
		},
		Down: func(*testing.T) (up func()) {
			b.proxy.Cut()
			return b.proxy.Restore
		},
	}
}
