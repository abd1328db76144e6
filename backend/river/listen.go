package river

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill/internal/engine/clock"
)

// listenAgain is the time after which the listener repeats LISTEN, to notice a lost connection.
const listenAgain = 5 * time.Second

// listen starts a fetch when River's client has inserted a job into a consumed queue.
func (s *shared) listen(ctx context.Context) {
	for ctx.Err() == nil {
		err := s.listenOnce(ctx)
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
		statement = "LISTEN " + pgx.Identifier{s.backend.schema + ".river_insert"}.Sanitize() + "; " + statement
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
