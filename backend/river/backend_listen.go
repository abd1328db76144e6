package river

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill/internal/base/clock"
)

// listenAgain is the time after which the listener repeats LISTEN, to notice a lost connection.
const listenAgain = 5 * time.Second

// listen starts a fetch when River's client has inserted a job into a consumed queue.
func (s *shared) listen(ctx context.Context) {
	for ctx.Err() == nil {
		err := s.listenOnce(ctx)
		s.listening.Store(false)
		s.backend.reconnectAfter(err)
		s.warn(ctx, "listening for river's jobs failed, polling until it works", err)
		clock.Sleep(ctx, pollInterval)
	}
}

// listenOnce returns when its connection fails or ctx ends.
func (s *shared) listenOnce(ctx context.Context) error {
	conn, err := s.pool.Acquire(ctx)
	if err != nil {
		return err
	}
	defer conn.Release()
	defer conn.Conn().Close(ctx) // in the pool it would collect notifications
	notified, err := s.getsNotifications(ctx, conn.Conn())
	if err != nil {
		return err
	}
	if !notified {
		s.backend.log.InfoContext(ctx, "polling for river's jobs, because a pooler drops notifications",
			"interval", pollInterval)
	}
	for {
		if err := s.subscribe(ctx, conn.Conn(), notified); err != nil {
			return err
		}
		s.listening.Store(notified)
		s.pollDue.Send() // for jobs that were inserted before LISTEN
		if err := s.receive(ctx, conn.Conn()); !errors.Is(err, context.DeadlineExceeded) {
			return err
		}
	}
}

// subscribe also checks that the server accepts writes. Without notifications it does only that.
func (s *shared) subscribe(ctx context.Context, conn *pgx.Conn, notified bool) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	statement := "SELECT WHERE " + readOnlySQL
	if notified {
		statement = "LISTEN " + pgx.Identifier{s.backend.insertChannel()}.Sanitize() + "; " + statement
	}
	readOnly, err := conn.Exec(ctx, statement)
	if readOnly.RowsAffected() > 0 {
		return errReadOnly
	}
	return err
}

// receive reads notifications for the time of listenAgain.
func (s *shared) receive(ctx context.Context, conn *pgx.Conn) error {
	ctx, cancel := context.WithTimeout(ctx, listenAgain)
	defer cancel()
	for {
		notification, err := conn.WaitForNotification(ctx)
		if err != nil {
			return errors.Join(err, ctx.Err())
		}
		var inserted struct{ Queue string }
		if notification == nil || json.Unmarshal([]byte(notification.Payload), &inserted) != nil {
			s.pollDue.Send()
		} else {
			s.fetchSoon(inserted.Queue)
		}
	}
}

// A pooler in transaction mode gives each transaction any connection to the server. LISTEN stays
// behind on that connection. Its notifications then fill the pooler's log or reach other programs.
// So a listener behind a pooler first tries a channel that is otherwise silent, as the store does.

const (
	probeChannel = "waybill_river_probe"
	probeWait    = 5 * time.Second
)

// getsNotifications reports whether conn has its own connection to the server.
func (s *shared) getsNotifications(ctx context.Context, conn *pgx.Conn) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var pid uint32
	if err := conn.QueryRow(ctx, "SELECT pg_backend_pid()", pgx.QueryExecModeExec).Scan(&pid); err != nil {
		return false, err
	}
	if pid == conn.PgConn().PID() { // there is no pooler
		return true, nil
	}
	if _, err := conn.Exec(ctx, "LISTEN "+probeChannel); err != nil {
		return false, err
	}
	if _, err := s.pool.Exec(ctx, "NOTIFY "+probeChannel); err != nil {
		return false, err
	}
	wait, cancel := context.WithTimeout(ctx, probeWait)
	defer cancel()
	_, missed := conn.WaitForNotification(wait)
	_, err := conn.Exec(ctx, "UNLISTEN "+probeChannel) // also fails if the connection was lost during the wait
	return missed == nil, err
}

// poll finds jobs that had no notification, with one statement for all queues.
func (s *shared) poll(ctx context.Context) {
	for s.pollDue.Wait(ctx, pollInterval) {
		queues, err := s.queuesWithJobs(ctx)
		s.warn(ctx, fetchFailed, err)
		s.fetchSoon(queues...)
	}
}

// wakeUnlessListening tells this process's consumers about the jobs that it has inserted, if no notification will.
func (b *Backend) wakeUnlessListening(queue string) {
	b.mu.Lock()
	s := b.shared
	b.mu.Unlock()
	if s != nil && !s.listening.Load() {
		s.fetchSoon(queue)
	}
}

func (s *shared) fetchSoon(queues ...string) {
	for _, c := range s.consumersOf(queues...) {
		c.due.Send()
	}
}

// queuesWithJobs has the conditions and the order of fetch, so that it uses the same index.
func (s *shared) queuesWithJobs(ctx context.Context) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return query(ctx, s.pool, byIndex, pgx.RowTo[string], fmt.Sprintf(`
SELECT consumed FROM unnest($1::text[]) AS consumed, LATERAL (
    SELECT FROM %s
    WHERE state = 'available' AND queue = consumed AND scheduled_at <= now() AND kind IS NOT DISTINCT FROM $2
    ORDER BY priority, scheduled_at, id LIMIT 1) AS next
WHERE NOT EXISTS (SELECT FROM %s WHERE name = consumed AND paused_at IS NOT NULL)`,
		s.backend.table("river_job"), s.backend.table("river_queue")), s.queues(), kind)
}
