package postgres

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/storage/schema"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// longTransaction is the age at which a migration no longer expects a transaction to end soon.
const longTransaction = 5 * time.Second

// Steps 3, 6 and 8 wait at most 0.2 s for each lock, so they never pass transactions that overlap and take longer.
// Step 8 also locks its tables in the opposite order to most acks. Their SQL cannot change, so from its second try on,
// Migrate takes their locks first, with longer waits and in several orders.
//
// A longer wait must not make PostgreSQL end the application's transaction for a deadlock. A session looks for one only
// once, after it has waited for deadlock_timeout. Two rules ensure that the migration is the one to yield:
//
//   - It asks for no further lock while a session that uses the tables is waiting. So any cycle forms after its own
//     wait has begun.
//   - It waits less than twice deadlock_timeout. It finds an earlier cycle itself, and leaves a later one in time.
//
// Fire waits behind the migration, so each wait stays below a second. The migration also yields at once to a long
// transaction, such as a dump. A role may not see when the transactions of other roles began. Such a transaction counts
// as long if it already held a lock after the last try.
const lockBusyTablesSQL = `
DO $$
DECLARE
    callers  text := current_setting('lock_timeout');
    deadlock integer := (SELECT setting FROM pg_settings WHERE name = 'deadlock_timeout');
    locks    text[] := '{%[2]s}';
    tables   regclass[] := ARRAY(SELECT '"%[1]s".' || split_part(unnest(locks), ' ', 1));
BEGIN
    -- This lock delays no reader or writer. Autovacuum yields to it after deadlock_timeout.
    PERFORM set_config('lock_timeout', (deadlock + 1000)::text, true);
    EXECUTE 'LOCK TABLE ' || array_to_string(tables, ', ') || ' IN SHARE UPDATE EXCLUSIVE MODE';
    PERFORM set_config('lock_timeout', LEAST(900, deadlock * 1.8)::integer::text, true);
    FOR i IN 1..cardinality(locks) LOOP
        PERFORM pg_stat_clear_snapshot();
        IF EXISTS (SELECT FROM pg_locks JOIN pg_stat_activity USING (pid)
                    WHERE granted AND relation = ANY(tables) AND datname = current_database() AND pid <> pg_backend_pid()
                      AND ((i > 1 AND pg_blocking_pids(pid) <> '{}')
                           OR COALESCE(xact_start < now() - interval '%[4]s',
                                       virtualtransaction = ANY('{%[3]s}')))) THEN
            RAISE lock_not_available USING MESSAGE = 'other transactions keep the tables locked';
        END IF;
        EXECUTE 'LOCK TABLE "%[1]s".' || locks[i] || ' MODE';
    END LOOP;
    PERFORM set_config('lock_timeout', callers, true);
END $$;
`

// lockHolders returns the transactions that lock a table of the namespace, as in "3/17,5/2". After an error it returns
// none, so the next try only waits a little longer.
func (o *operations) lockHolders(ctx context.Context) string {
	const holdersSQL = `
SELECT DISTINCT virtualtransaction FROM pg_locks JOIN pg_class AS c ON c.oid = relation
  JOIN pg_namespace AS n ON n.oid = relnamespace WHERE granted AND nspname = $1::text`
	var holders []string
	_ = o.within(ctx, func(ctx context.Context) error {
		return runUnprepared(ctx, o.pool, query(&holders, scan.One, holdersSQL, o.namespace))
	})
	return strings.Join(holders, ",")
}

// lockBusyTables returns the SQL that goes before a step, or "".
func lockBusyTables(namespace schema.Postgres, format int, t tries) string {
	orders := lockOrders(format)
	if t.try == 1 || len(orders) == 0 {
		return ""
	}
	locks := strings.Join(orders[(t.try-2)%len(orders)], ",")
	return fmt.Sprintf(lockBusyTablesSQL, namespace, locks, t.holders, longTransaction)
}

// lockOrders returns the orders in which Migrate tries to take the locks of a step. A try has to yield to any session
// that locks two of the tables the other way round, so the order that works depends on the application.
func lockOrders(format int) [][]string {
	const (
		// Fire locks event first, so this lets its transactions drain while takes and acks carry on.
		firing   = "event IN EXCLUSIVE"
		event    = "event IN ACCESS EXCLUSIVE"
		incoming = "incoming IN ACCESS EXCLUSIVE"
		delivery = "delivery IN ACCESS EXCLUSIVE"
		history  = "history IN ACCESS EXCLUSIVE"
		batches  = "batch IN ACCESS EXCLUSIVE,batch_member IN ACCESS EXCLUSIVE"
	)
	switch format {
	case schema.Serializable:
		return [][]string{{firing, delivery, event}} // a take locks delivery before event
	case columnsFormat:
		return [][]string{{incoming, firing, delivery, event}, {firing, incoming, delivery, event}}
	case nestedFormat:
		// An ack locks history first if its statement is prepared, and delivery first if it isn't.
		return [][]string{
			{firing, history, delivery, batches},
			{batches, history, delivery},
			{firing, delivery, history, batches},
			{batches, delivery, history},
		}
	}
	return nil
}
