package system

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"slices"
	"strconv"

	"github.com/jackc/pgx/v5"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	waybillamqp "github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
)

// The jobs of these systems each insert a row into the table bookings, in a transaction.
var (
	// OnTx and OnSQLTx are Local with an OnTx receiver, for a pgx.Tx and a *sql.Tx.
	OnTx    = System{Name: "waybill-ontx", Open: openBooking(declareOnTx, nil)}
	OnSQLTx = System{Name: "waybill-ontx-sql", Open: openBooking(declareOnSQLTx, nil)}
	// OwnTx has an ordinary receiver that begins its own transaction, so a crash can repeat its row.
	OwnTx = System{Name: "waybill-own-tx", Open: openBooking(declareOwnTx, nil)}

	// Inbox and SQLInbox are OnTx and OnSQLTx with events from the queue that Publish has filled.
	Inbox    = System{Name: "waybill-inbox", Open: openBooking(declareOnTx, typedEvent)}
	SQLInbox = System{Name: "waybill-inbox-sql", Open: openBooking(declareOnSQLTx, typedEvent)}
	// RawInbox is Inbox with each body as its event's payload, so only the receiver decodes it.
	RawInbox = System{Name: "waybill-inbox-raw", Open: openBooking(declareOnTx, rawEvent)}
	// OwnInbox is the consumer that a team would write for the same guarantee. OwnFullInbox also stores the bodies.
	OwnInbox     = System{Name: "own-inbox", Open: openConsumer(false)}
	OwnFullInbox = System{Name: "own-inbox", Open: openConsumer(true)}
)

const (
	bookingsSQL = `CREATE TABLE bookings (id bigserial PRIMARY KEY, order_id bigint NOT NULL)`
	bookSQL     = `INSERT INTO bookings (order_id) VALUES ($1)`
)

func (e *Env) book(ctx context.Context, tx pgx.Tx, o Order) error {
	defer e.Job()
	_, err := tx.Exec(ctx, bookSQL, o.ID)
	return err
}

func declareOnTx(e *Env, reg *waybill.Registry) { waybill.OnTx(reg, "job", e.book) }

func declareOnSQLTx(e *Env, reg *waybill.Registry) {
	waybill.OnTx(reg, "job", func(ctx context.Context, tx *sql.Tx, o Order) error {
		defer e.Job()
		_, err := tx.ExecContext(ctx, bookSQL, o.ID)
		return err
	})
}

func declareOwnTx(e *Env, reg *waybill.Registry) {
	waybill.On(reg, "job", func(ctx context.Context, o Order) error {
		ctx = context.WithoutCancel(ctx) // the run stops after the last Job, which comes before its commit
		return pgx.BeginFunc(ctx, e.Pool, func(tx pgx.Tx) error { return e.book(ctx, tx, o) })
	})
}

// openBooking adds an Inbox unless event is nil.
func openBooking(declare func(*Env, *waybill.Registry), event func(amqp.Delivery) (any, error)) func(context.Context, *Env) (Instance, error) {
	return func(ctx context.Context, e *Env) (Instance, error) {
		reg := waybill.NewRegistry("shop")
		waybill.Declare[Order](reg, Order{}.Kind())
		declare(e, reg)
		st, err := e.OpenStore(ctx, reg)
		if err != nil {
			return Instance{}, err
		}
		options := bridge.Options{Slots: e.Slots, Logger: log}
		if event != nil {
			inbox, err := waybillamqp.NewInbox(st, e.AMQP, e.Name, func(message amqp.Delivery) (any, error) {
				e.Receive(message.Body)
				return event(message)
			}, waybillamqp.InboxOptions{Logger: log})
			if err != nil {
				return Instance{}, err
			}
			options.Inboxes = append(options.Inboxes, inbox)
			options.Slots++ // the worker keeps one free for the messages that the Inbox sets aside
		}
		_, err = e.Pool.Exec(ctx, bookingsSQL)
		return Instance{
			Add: func(ctx context.Context, tx pgx.Tx, o Order) error {
				_, err := st.Fire(ctx, tx, o)
				return err
			},
			Serve: func(ctx context.Context) error { return bridge.Run(ctx, st, local.New(), options) },
		}, err
	}
}

func typedEvent(message amqp.Delivery) (any, error) { return decodeOrder(message) }

func rawEvent(message amqp.Delivery) (any, error) {
	return waybill.Event{Name: Order{}.Kind(), Payload: message.Body}, nil
}

func decodeOrder(message amqp.Delivery) (o Order, err error) {
	err = json.Unmarshal(message.Body, &o)
	return o, err
}

const inboxTableSQL = `CREATE TABLE inbox (id text PRIMARY KEY, received_at timestamptz NOT NULL DEFAULT now(), body json)`

func openConsumer(storesBodies bool) func(context.Context, *Env) (Instance, error) {
	return func(ctx context.Context, e *Env) (Instance, error) {
		channel, err := e.channel()
		if err != nil {
			return Instance{}, err
		}
		_, err = e.Pool.Exec(ctx, bookingsSQL+"; "+inboxTableSQL)
		return Instance{Serve: func(ctx context.Context) error {
			ctx, stop := context.WithCancel(ctx)
			defer stop()
			messages, err := channel.ConsumeWithContext(ctx, e.Name, "", false, false, false, false, nil)
			if err != nil {
				return err
			}
			consume := func(ctx context.Context) error {
				defer stop() // after an error, this ends the others too
				for message := range messages {
					if err := e.consume(context.WithoutCancel(ctx), message, storesBodies); err != nil {
						return err
					}
				}
				return nil
			}
			return Together(slices.Repeat([]func(context.Context) error{consume}, e.Slots)...)(ctx)
		}}, errors.Join(err, channel.Qos(200, 0, false)) // the prefetch of an Inbox
	}
}

// consume books an order unless the table already has its message, and acknowledges that after the commit.
func (e *Env) consume(ctx context.Context, message amqp.Delivery, storesBody bool) error {
	e.Receive(message.Body)
	o, err := decodeOrder(message)
	if err != nil {
		return err
	}
	var body []byte
	if storesBody {
		body = message.Body
	}
	err = pgx.BeginFunc(ctx, e.Pool, func(tx pgx.Tx) error {
		added, err := tx.Exec(ctx, `INSERT INTO inbox (id, body) VALUES ($1, $2) ON CONFLICT DO NOTHING`, message.MessageId, body)
		if err != nil || added.RowsAffected() == 0 {
			return err
		}
		return e.book(ctx, tx, o)
	})
	if err != nil {
		return err
	}
	return message.Ack(false)
}

// Publish declares the quorum queue e.Name, and fills it with n orders.
func (e *Env) Publish(ctx context.Context, n int, order func(id int) Order) error {
	channel, err := e.declareQueue()
	if err != nil {
		return err
	}
	if err := channel.Confirm(false); err != nil {
		return err
	}
	for id := 1; id <= n; {
		var messages []amqp.Publishing
		for ; id <= n && len(messages) < 200; id++ {
			message := publishing(order(id))
			message.MessageId = strconv.Itoa(id)
			messages = append(messages, message)
		}
		if err := publish(ctx, channel, e.Name, messages); err != nil {
			return err
		}
	}
	return nil
}
