package river_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill/backend/backendtest"
	"github.com/waybill-go/waybill/backend/river"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/fault"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/loopback"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
)

func TestConsumeWaitsForTables(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		pool := connect(t, services.Postgres(t))
		logger, log := logtest.New()
		b := open(t, pool, river.Options{Logger: logger})
		var calls atomic.Int64
		stop := backendtest.Consume(t, b, queue, 1, count(&calls))
		poll.Until(t, "the worker has tried three times", func() bool { return len(log.Lines("river client did not start, trying again")) >= 3 })
		migrate(t, pool)
		if err := b.Enqueue(t.Context(), queue, messages(1, 1)); err != nil {
			t.Fatal(err)
		}
		poll.Until(t, "the message arrives", func() bool { return calls.Load() == 1 })
		if err := stop(); err != nil {
			t.Error(err)
		}
		log.Want(t, 1, "level=WARN", "river client did not start, trying again", "bridge migrate")
	})
}

// An error repeats at every poll during an outage. The log must have it once.
func TestConsumeLogsOutageOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t)
		proxy := fault.NewProxy(t, address(t, b.url))
		logger, log := logtest.New()
		b.Backend = open(t, connect(t, through(t, b.url, proxy.Addr())), river.Options{Logger: logger})
		var calls atomic.Int64
		stop := backendtest.Consume(t, b, queue, 2, count(&calls))
		b.enqueue(t, messages(1, 1))
		poll.Until(t, "a message arrives", func() bool { return calls.Load() == 1 })
		proxy.Cut()
		poll.Until(t, "two polls have failed", func() bool { return len(log.Lines("fetching jobs from river failed")) >= 2 })
		proxy.Restore()
		poll.Until(t, "messages arrive again", func() bool {
			return b.Enqueue(t.Context(), queue, messages(2, 1)) == nil && calls.Load() > 1
		})
		if err := stop(); err != nil {
			t.Error(err)
		}
		log.Want(t, 1, "level=WARN", "fetching jobs from river failed")
		log.Want(t, 0, "level=ERROR")
	})
}

// A worker must stop even if the database accepts its connection and does not answer.
func TestConsumeStopsDuringStart(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t)
		proxy := fault.NewProxy(t, address(t, b.url))
		b.Backend = open(t, connect(t, through(t, b.url, proxy.Addr())))
		proxy.Hold()
		stop := backendtest.Consume(t, b, queue, 1, count(new(atomic.Int64)))
		begun := time.Now()
		if err := stop(); err != nil {
			t.Error(err)
		}
		if took := time.Since(begun); took > 30*time.Second {
			t.Errorf("the stop took %s, want at most 30s", took)
		}
	})
}

func TestOpenWithoutServer(t *testing.T) {
	t.Parallel()
	pool := connect(t, "postgres://user:secret@"+loopback.Closed()+"/none?sslmode=disable&connect_timeout=2")
	_, err := river.Open(t.Context(), pool)
	if err == nil || !strings.Contains(err.Error(), `database "none" at `+loopback.Closed()) || strings.Contains(err.Error(), "secret") {
		t.Errorf("open: %v", err)
	}
}
