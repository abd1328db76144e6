package amqp_test

import (
	"context"
	"strconv"
	"testing"

	"github.com/jackc/pgx/v5"
	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/internal/test/services"
)

func text(body string) amqp091.Publishing { return amqp091.Publishing{Body: []byte(body)} }

// SQLite is left out of the next two tests, because it has one writing transaction at a time.
func TestOutboxIgnoresWhenTransactionsBegan(t *testing.T) {
	t.Parallel()
	s := newShop(t, services.RabbitMQ(t), openPostgres(t, services.Postgres(t)))
	wantNoError(t, s.transact(func(ctx context.Context, tx waybill.Tx) error {
		s.place("a", "first")
		return s.Publish(ctx, tx, exchange, "a", true, false, text("second"))
	}))
	s.run(s.Outbox)
	s.want("first", "second")
}

func TestOutboxKeepsThePlaceOfLongTransactions(t *testing.T) {
	t.Parallel()
	s := newShop(t, services.RabbitMQ(t), openPostgres(t, services.Postgres(t)))
	wantNoError(t, s.transact(func(ctx context.Context, tx waybill.Tx) error {
		wantNoError(t, s.Publish(ctx, tx, exchange, "a", true, false, text("long")))
		_, err := tx.(pgx.Tx).Exec(ctx, `UPDATE waybill.delivery SET available_at = available_at - interval '1 minute'`) // it was open so long
		s.run(s.Outbox)
		for range 3 {
			s.place("a", "other")
			s.want("other")
		}
		return err
	}))
	s.place("a", "later")
	s.want("long", "later")
}

// Processes commit in turns, while the one that publishes stops.
func TestOutboxesKeepTheOrderOfCommits(t *testing.T) {
	t.Parallel()
	onBothStores(t, func(s *shop) {
		outboxes := []*amqp.Outbox{s.Outbox, s.newOutbox(s.open()), s.newOutbox(s.open())}
		stop := s.run(s.Outbox)
		s.place("a", "started")
		s.want("started")
		s.run(outboxes[1])
		s.run(outboxes[2])
		var bodies []string
		for i := range 60 {
			if i == 30 {
				go stop()
			}
			bodies = append(bodies, strconv.Itoa(i))
			wantNoError(s, outboxes[i%3].PublishNow(s.Context(), exchange, bodies[i], true, false, text(bodies[i])))
		}
		s.want(bodies...)
	})
}
