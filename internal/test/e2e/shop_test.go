//go:build system || soak

package e2e

import (
	"context"
	"database/sql"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/connect/wire"
)

type orderPlaced struct{}

// shopLease is the environment variable with the lease of the receiver in Go.
const shopLease = "SHOP_LEASE"

// shop returns the receiver in Go. The other receiver is in a YAML file.
func shop(storeURL string) *waybill.Registry {
	lease, _ := time.ParseDuration(os.Getenv(shopLease))
	registry := waybill.NewRegistry("shop")
	waybill.Declare[orderPlaced](registry, "order.placed")
	if wire.IsMySQL(storeURL) {
		waybill.OnTx(registry, "reserve", reserveInMySQL, waybill.Options{Lease: lease})
	} else {
		waybill.OnTx(registry, "reserve", reserve, waybill.Options{Lease: lease})
	}
	return registry
}

const reservationTable = `CREATE TABLE public.reservation (event_id bigint NOT NULL)`

func reserve(ctx context.Context, tx pgx.Tx, _ orderPlaced) error {
	_, err := tx.Exec(ctx, `INSERT INTO public.reservation VALUES ($1)`, waybill.DeliveryFrom(ctx).Event.ID)
	return err
}

func reserveInMySQL(ctx context.Context, tx *sql.Tx, _ orderPlaced) error {
	_, err := tx.ExecContext(ctx, `INSERT INTO reservation VALUES (?)`, waybill.DeliveryFrom(ctx).Event.ID)
	return err
}

// destination is the HTTP server for the requests of receivers.
type destination struct {
	*httptest.Server
	t       *testing.T
	respond func(w http.ResponseWriter, r *http.Request) // may be nil
	held    sync.RWMutex                                 // requests wait while it is locked

	mu       sync.Mutex
	requests map[string]int // by delivery
}

func newDestination(t *testing.T) *destination {
	d := &destination{t: t, requests: map[string]int{}}
	d.Server = httptest.NewServer(d)
	t.Cleanup(d.Close)
	return d
}

func (d *destination) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if _, err := io.Copy(io.Discard, r.Body); err != nil {
		return // the worker was killed
	}
	d.mu.Lock()
	d.requests[r.Header.Get("Idempotency-Key")]++
	d.mu.Unlock()
	d.held.RLock()
	defer d.held.RUnlock()
	if d.respond != nil {
		d.respond(w, r)
	}
}

// hold delays the answers to all requests until answer is called.
func (d *destination) hold() (answer func()) {
	d.held.Lock()
	answer = sync.OnceFunc(d.held.Unlock)
	d.t.Cleanup(answer)
	return answer
}

// counts returns the number of deliveries that arrived and of repeated requests.
func (d *destination) counts() (deliveries, repeated int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, n := range d.requests {
		repeated += n - 1
	}
	return len(d.requests), repeated
}
