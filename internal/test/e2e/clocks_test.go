//go:build system || soak

package e2e

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"
)

// The clocks of the database and of the processes differ by ten minutes. Leases, extensions
// and pauses must still have their correct length.
func TestWrongClocks(t *testing.T) {
	t.Parallel()
	for _, ahead := range []time.Duration{10 * time.Minute, -10 * time.Minute} {
		t.Run("database by "+ahead.String(), func(t *testing.T) {
			t.Parallel()
			const orders, lease = 10, 2 * short
			b := setup(t, lease, lease)
			b.env = append(b.env, shopLease+"="+long.String()) // still less than the difference of the clocks
			b.moveDatabaseClock(ahead)
			var requests atomic.Int64
			var firstSettled atomic.Bool
			b.to.respond = func(w http.ResponseWriter, _ *http.Request) {
				switch {
				case requests.Add(1) == 1: // pauses the receiver
					w.Header().Set("Retry-After", "1")
					w.WriteHeader(http.StatusServiceUnavailable)
				case !firstSettled.Load(): // no run of this delivery succeeds without an extension
					time.Sleep(lease + time.Second)
				}
			}
			b.up(b.start("shop", "relay"))
			b.up(b.start("shop", "worker"))
			// A machine that stalls loses every short lease. With one order at a time, that is one run.
			for range orders {
				b.fire(1)
				b.await("the order to settle", `SELECT WHERE NOT EXISTS (SELECT FROM waybill.delivery)`)
				firstSettled.Store(true)
			}
			if lost, _ := b.settles(orders); lost > 2 {
				t.Errorf("%d runs lost their leases", lost)
			}
			if n := b.count(`SELECT count(*) FROM waybill.history WHERE abs(extract(epoch FROM ended_at - pg_catalog.now())) < 500`); n > 0 {
				t.Errorf("%d attempts did not end at the moved time", n)
			}
			if n := b.count(`SELECT count(*) FROM waybill.history again JOIN waybill.history deferred USING (delivery_id)
				WHERE deferred.error LIKE '%503%' AND again.taken_at > deferred.ended_at + interval '1 second'`); n == 0 {
				t.Error("the deferred delivery did not wait for a second")
			}
		})
	}
}

// moveDatabaseClock changes the time of new connections. Their search_path finds these
// functions before those of PostgreSQL.
func (b *testBundle) moveDatabaseClock(ahead time.Duration) {
	b.Helper()
	_, err := b.db.Exec(b.Context(), fmt.Sprintf(`
CREATE SCHEMA clock;
CREATE FUNCTION clock.now() RETURNS timestamptz STABLE LANGUAGE sql
    AS $$ SELECT pg_catalog.now() + interval '%[1]d seconds' $$;
CREATE FUNCTION clock.clock_timestamp() RETURNS timestamptz VOLATILE LANGUAGE sql
    AS $$ SELECT pg_catalog.clock_timestamp() + interval '%[1]d seconds' $$;
DO $$ BEGIN
    EXECUTE format('ALTER DATABASE %%I SET search_path = clock, pg_catalog, public', current_database());
END $$`, int(ahead.Seconds())))
	b.must(err)
	b.db.Reset()
}
