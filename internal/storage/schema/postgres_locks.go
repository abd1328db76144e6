package schema

import (
	"fmt"
	"strings"
	"time"
)

// LongTransaction is the age at which a migration no longer expects a transaction to end soon.
const LongTransaction = 5 * time.Second

// Steps 3, 6, 8, 9 and 11 wait at most 0.2 s for each lock, so they never get their locks while longer transactions
// overlap. Steps 8 and 9 also lock their tables in the opposite order to most acks. Steps can't change, so this statement
// runs before them in the same transaction and takes their locks, with longer waits and in several orders.
//
// A longer wait must not make PostgreSQL end the application's transaction for a deadlock. A session looks for one only
// once, after it has waited for deadlock_timeout. Two rules ensure that the migration is the one to yield:
//
//   - It asks for no further lock while a session that uses the tables is waiting. So any cycle forms after its own
//     wait has begun.
//   - It waits less than twice deadlock_timeout. If a cycle forms before its own check, it finds that cycle itself.
//     Otherwise it times out before the other session checks.
//
// Fire waits behind the migration, so each wait stays below a second. The migration also yields at once to a long
// transaction, such as a dump. A role may not see when the transactions of other roles began. Such a transaction counts
// as long if it already held a lock after the last try.
//
// The empty comments keep migration tools from splitting the statement at a semicolon.
const lockSQL = `-- This takes the locks of the step that follows, which has to run in the same transaction.
DO $$
DECLARE
    callers  text := current_setting('lock_timeout'); /**/
    deadline timestamptz := clock_timestamp() + COALESCE(NULLIF(callers::interval, '0'), '1 minute'); /**/
    deadlock integer := (SELECT setting FROM pg_settings WHERE name = 'deadlock_timeout'); /**/
    long     interval := '%[4]s'; /**/
    orders   text[] := ARRAY[
        %[2]s]; /**/
    holders  text[] := '{%[3]s}'; /**/
    earliest text[]; /**/
    tries    integer := 0; /**/
    locks    text[]; /**/
    tables   regclass[]; /**/
BEGIN
    LOOP
        locks := string_to_array(orders[1 + mod(tries, cardinality(orders))], ','); /**/
        tables := ARRAY(SELECT '"%[1]s".' || split_part(unnest(locks), ' ', 1)); /**/
        BEGIN
            -- This lock delays no reader or writer. Autovacuum yields to it after deadlock_timeout.
            PERFORM set_config('lock_timeout', (deadlock + 1000)::text, true); /**/
            EXECUTE 'LOCK TABLE ' || array_to_string(tables, ', ') || ' IN SHARE UPDATE EXCLUSIVE MODE'; /**/
            PERFORM set_config('lock_timeout', LEAST(900, deadlock * 1.8)::integer::text, true); /**/
            FOR i IN 1..cardinality(locks) LOOP
                PERFORM pg_stat_clear_snapshot(); /**/
                IF EXISTS (SELECT FROM pg_locks JOIN pg_stat_activity USING (pid)
                            WHERE granted AND relation = ANY(tables) AND datname = current_database()
                              AND pid <> pg_backend_pid()
                              AND ((i > 1 AND pg_blocking_pids(pid) <> '{}')
                                   OR COALESCE(xact_start < clock_timestamp() - long, virtualtransaction = ANY(holders)))) THEN
                    RAISE lock_not_available USING MESSAGE = 'other transactions keep the tables locked'; /**/
                END IF; /**/
                EXECUTE 'LOCK TABLE "%[1]s".' || locks[i] || ' MODE'; /**/
            END LOOP; /**/
            EXIT; /**/
        EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
            %[5]s
        END; /**/
    END LOOP; /**/
    PERFORM set_config('lock_timeout', callers, true); /**/
END $$;

`

// retryLockSQL follows a failed try. When it gives up, it only blames a transaction that is long or, if its age is
// hidden, has been open since the first try. The advice is in the message, because Go's drivers don't print hints.
const retryLockSQL = `tries := tries + 1; /**/
            IF clock_timestamp() > deadline AND tries > cardinality(orders) THEN
                PERFORM pg_stat_clear_snapshot(); /**/
                RAISE lock_not_available USING MESSAGE = SQLERRM || ': ' || COALESCE(
                    (SELECT format('session %s (user %s, application %L) has a long transaction. Wait for it to end, or '
                                   'run SELECT pg_terminate_backend(%1$s), and try again', pid, usename, application_name)
                       FROM pg_locks JOIN pg_stat_activity USING (pid)
                      WHERE granted AND relation = ANY(tables) AND datname = current_database() AND pid <> pg_backend_pid()
                        AND COALESCE(xact_start < clock_timestamp() - long, virtualtransaction = ANY(earliest))
                      ORDER BY xact_start LIMIT 1),
                    'stop firing events and starting batches for a moment, and try again'); /**/
            END IF; /**/
            holders := ARRAY(SELECT DISTINCT virtualtransaction FROM pg_locks WHERE granted AND locktype = 'relation'); /**/
            earliest := COALESCE(earliest, holders); /**/
            PERFORM pg_sleep(1); /**/`

// Lock returns the SQL that takes the locks of a step on a busy database, or "" if the step needs none. Like the step
// itself, it keeps trying for the caller's lock_timeout, or for a minute if there is none. It always tries every order.
func (p Postgres) Lock(format int) string {
	return p.lock(lockOrders(format), "", retryLockSQL)
}

// TryLock is a single try of Lock, for a caller that retries by itself and counts its tries from 0. The holders are the
// transactions that held a lock after the previous try, as in "3/17,5/2".
func (p Postgres) TryLock(format, try int, holders string) string {
	orders := lockOrders(format)
	if len(orders) > 0 {
		orders = [][]string{orders[try%len(orders)]}
	}
	return p.lock(orders, holders, "RAISE;")
}

func (p Postgres) lock(orders [][]string, holders, onFailure string) string {
	if len(orders) == 0 {
		return ""
	}
	literals := make([]string, len(orders))
	for i, order := range orders {
		literals[i] = "'" + strings.Join(order, ",") + "'"
	}
	return fmt.Sprintf(lockSQL, p, strings.Join(literals, ",\n        "), holders, LongTransaction, onFailure)
}

// lockOrders returns the orders in which to try taking the locks of a step. A try has to yield to any session
// that locks two of the tables the other way round, so the order that works depends on the application.
func lockOrders(format int) [][]string {
	const (
		// Fire locks event first, so this lets its transactions drain while takes and acks carry on.
		firing   = "event IN EXCLUSIVE"
		event    = "event IN ACCESS EXCLUSIVE"
		incoming = "incoming IN ACCESS EXCLUSIVE"
		delivery = "delivery IN ACCESS EXCLUSIVE"
		history  = "history IN ACCESS EXCLUSIVE"
		tally    = "tally IN ACCESS EXCLUSIVE"
		batches  = "batch IN ACCESS EXCLUSIVE,batch_member IN ACCESS EXCLUSIVE"
	)
	switch format {
	case 3:
		return [][]string{{firing, delivery, event}} // a take locks delivery before event
	case 6:
		return [][]string{{incoming, firing, delivery, event}, {firing, incoming, delivery, event}}
	case 8:
		// An ack locks history first if its statement is prepared, and delivery first if it isn't.
		return [][]string{
			{firing, history, delivery, batches},
			{batches, history, delivery},
			{firing, delivery, history, batches},
			{batches, delivery, history},
		}
	case 9:
		return [][]string{{firing, history, delivery, tally}, {firing, delivery, history, tally}, {tally, history, delivery}}
	case 11:
		// Beginning with firing would make PostgreSQL abort a transaction that has read events and then fires one.
		return [][]string{{event}}
	}
	return nil
}
