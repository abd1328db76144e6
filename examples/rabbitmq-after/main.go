// Command rabbitmq-after is the shop of examples/rabbitmq-before with an outbox. Its messages are
// sent if the order commits, and only then.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"syscall"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	waybillamqp "github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/store/postgres"
)

type shop struct {
	db     *pgxpool.Pool
	rabbit *waybillamqp.Outbox
}

func (s *shop) placeOrder(ctx context.Context, email string) error {
	return pgx.BeginFunc(ctx, s.db, func(tx pgx.Tx) error {
		ctx := waybill.WithTx(ctx, tx)
		var id int64
		if err := tx.QueryRow(ctx, "INSERT INTO orders (email) VALUES ($1) RETURNING id", email).Scan(&id); err != nil {
			return err
		}
		if err := s.rabbit.PublishWithContext(ctx, "orders", "order.placed", false, false, amqp.Publishing{
			DeliveryMode: amqp.Persistent, ContentType: "application/json", Body: fmt.Appendf(nil, `{"id":%d}`, id),
		}); err != nil {
			return err
		}
		if err := s.sendMail(ctx, email, "Thank you"); err != nil {
			return err
		}
		return chargeCard(email)
	})
}

// sendMail has only the context, like much code below a transaction.
func (s *shop) sendMail(ctx context.Context, to, text string) error {
	return s.rabbit.PublishWithContext(ctx, "", "mails", false, false, amqp.Publishing{
		DeliveryMode: amqp.Persistent, Headers: amqp.Table{"to": to}, Body: []byte(text),
	})
}

func chargeCard(email string) error {
	if email == "" {
		return errors.New("the card was refused")
	}
	return nil
}

func run(ctx context.Context) error {
	db, err := pgxpool.New(ctx, os.Getenv("DATABASE_URL"))
	if err != nil {
		return err
	}
	defer db.Close()
	if _, err := postgres.Migrate(ctx, db); err != nil {
		return err
	}
	store, err := postgres.Open(ctx, db, waybill.NewRegistry("shop"))
	if err != nil {
		return err
	}
	outbox, err := waybillamqp.NewOutbox(store, os.Getenv("RABBITMQ_URL"))
	if err != nil {
		return err
	}
	s := &shop{db: db, rabbit: outbox}
	http.HandleFunc("POST /orders", func(w http.ResponseWriter, r *http.Request) {
		if err := s.placeOrder(r.Context(), r.FormValue("email")); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})
	go func() { log.Fatal(http.ListenAndServe(os.Getenv("ADDR"), nil)) }()
	return outbox.Run(ctx) // sends the messages, until ctx ends
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	if err := run(ctx); err != nil {
		log.Fatal(err)
	}
}
