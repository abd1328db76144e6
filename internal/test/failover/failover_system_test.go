//go:build system || soak

package failover_test

import (
	"fmt"
	"net/url"
	"sync/atomic"
	"testing"

	"github.com/redis/go-redis/v9/logging"
	"go.uber.org/goleak"

	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/backendtest"
	"github.com/waybill-go/waybill/internal/connect/wire"
	"github.com/waybill-go/waybill/internal/test/fault"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/soak"
)

func TestMain(m *testing.M) {
	logging.Disable() // go-redis prints each failed connection
	backendtest.Parallel()
	goleak.VerifyTestMain(m)
}

// Both servers fail at the same time, because the suite requires errors then.
func TestConformance(t *testing.T) {
	t.Parallel()
	database := services.Postgres(t)
	var schemas atomic.Int64
	backendtest.Run(t, func(t *testing.T, setup backendtest.Setup) backendtest.Harness {
		redis, redisURL := through(t, services.Redis(t))
		postgres, postgresURL := through(t, database)
		first := open(t, wire.QueueOptions{URL: redisURL, Logger: setup.Log})
		second := open(t, wire.QueueOptions{URL: fmt.Sprintf("river+%s&schema=case_%d", postgresURL, schemas.Add(1)), Logger: setup.Log})
		both := func(fail func(*fault.Proxy)) (restore func()) {
			fail(redis)
			fail(postgres)
			return func() {
				redis.Restore()
				postgres.Restore()
			}
		}
		h := backendtest.Harness{
			Backend:        backend.Failover(first, second, backend.FailoverOptions{Logger: setup.Log}),
			Queue:          "waybill-" + services.Unique(t),
			ReportsNotSent: true,
			Down:           func(*testing.T) (up func()) { return both((*fault.Proxy).Cut) },
		}
		if soak.Full { // it waits for the timeouts of both adapters, which have their own tests
			h.Hang = func(*testing.T) (release func()) { return both((*fault.Proxy).Hold) }
		}
		return h
	})
}

// open opens a queue that is closed with the test.
func open(t *testing.T, options wire.QueueOptions) backend.TaskBackend {
	t.Helper()
	if _, err := wire.MigrateQueue(t.Context(), options); err != nil {
		t.Fatal(err)
	}
	queue, closeQueue, err := wire.OpenQueue(t.Context(), options)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(closeQueue)
	return queue
}

// through returns a proxy for the server of a URL, and the URL of the proxy.
func through(t *testing.T, rawURL string) (*fault.Proxy, string) {
	t.Helper()
	u, err := url.Parse(rawURL)
	if err != nil {
		t.Fatal(err)
	}
	proxy := fault.NewProxy(t, u.Host)
	u.Host = proxy.Addr()
	return proxy, u.String()
}
