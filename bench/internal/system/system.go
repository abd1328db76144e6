// Package system sets up Waybill and its peers as an application does.
package system

import (
	"context"
	"database/sql"
	"encoding/json"
	"log/slog"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"golang.org/x/sync/errgroup"

	"github.com/waybill-go/waybill/bench/internal/scratch"
	"github.com/waybill-go/waybill/store"
)

// System is one way to run a job after a business transaction.
type System struct {
	Name string
	Open func(context.Context, *Env) (Instance, error)
	Slow bool // by default it gets a tenth of the jobs

	OutsideTx bool // Add ignores its transaction, so an application would call it after the commit
}

// Instance is a System in one run.
type Instance struct {
	Add    func(context.Context, pgx.Tx, Order) error
	AddSQL func(context.Context, *sql.Tx, Order) error // on MySQL
	Serve  func(context.Context) error                 // runs jobs until the context ends
	Store  store.Store                                 // only of AsynqOutbox
}

// Env has the resources of one run.
type Env struct {
	scratch.Cleanup
	Pool        *pgxpool.Pool // of an empty database
	DB          *sql.DB       // instead of Pool, on MySQL
	DSN         string        // of DB
	Redis, AMQP string        // URLs
	Name        string        // unique, for schemas and queues
	Slots       int
	NotifyEach  bool   // the rate is low, so a producer may notify for each job
	Job         func() // the body of every handler

	Receive   func(payload []byte) // if set, the handlers call it before Job
	Acks      bool                 // the consumer of RabbitMQ acknowledges each message after Job
	TaskCheck time.Duration        // the TaskCheckInterval of Asynq's server
	Keys      int                  // if set, the jobs have this many ordered keys; AsynqOutbox only has one
	Lanes     bool                 // the receivers are in three lanes
	Untuned   bool                 // River's workers keep their default fetch cooldown

	Migrated bool   // another process has created the tables
	Claimed  func() // if set, it is called for each claim of a relay

	notifyInterval time.Duration
}

func (e *Env) handle(payload []byte) {
	if e.Receive != nil {
		e.Receive(payload)
	}
	e.Job()
}

// handleOrder only passes on the id, because encoding the whole order again would count towards the system's CPU time.
func (e *Env) handleOrder(o Order) {
	if e.Receive != nil {
		e.Receive(Order{ID: o.ID}.JSON())
	}
	e.Job()
}

// DeleteAtEnd deletes a queue of Redis or RabbitMQ after the run.
func (e *Env) DeleteAtEnd(server, queue string) {
	e.OnEnd(func(ctx context.Context) error { return scratch.DeleteQueue(ctx, server, queue) })
}

// Order is the payload of a job.
type Order struct {
	ID   int
	Note string          `json:",omitempty"`
	Data json.RawMessage `json:",omitempty"`
}

// Kind is the name of the job, task or event.
func (Order) Kind() string { return "order" }

// JSON encodes the order. Data must be valid.
func (o Order) JSON() []byte {
	body, _ := json.Marshal(o)
	return body
}

// Together returns a function that runs all parts at the same time. An error stops the others.
func Together(parts ...func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		group, ctx := errgroup.WithContext(ctx)
		for _, part := range parts {
			group.Go(func() error { return part(ctx) })
		}
		return group.Wait()
	}
}

var log = slog.New(slog.DiscardHandler)
