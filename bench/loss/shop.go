package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/google/uuid"
	"github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9/logging"

	"github.com/waybill-go/waybill"
	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/bench/internal/scratch"
)

const afterCommit, beforeCommit, withOutbox = "Asynq after commit", "Asynq before commit", "Outbox"

var systems = []string{afterCommit, beforeCommit, withOutbox}

// The lines that a shop prints. The order's id follows confirmedLine.
const requestLine, confirmedLine, closedLine, largeOrderLine = "request\n", "confirmed ", "closed\n", "large order\n"

// shopVariable has the config of a shop. It is no argument, because the config has passwords.
const shopVariable = "WAYBILL_LOSS_SHOP"

// shop is the program under test. One process has the customers, the request handler and the Asynq server.
type shop struct {
	System, Database, Redis, Password string
	MySQL                             bool
	Repeats                           bool // see repeatOrder
	Rate                              int
	Delay                             time.Duration // until a task is due
}

// runAsShop runs a shop and never returns, if this process is a child of the benchmark.
func runAsShop() {
	logging.Disable() // the Redis client would log each failed connection
	text := os.Getenv(shopVariable)
	if text == "" {
		return
	}
	var s shop
	err := json.Unmarshal([]byte(text), &s)
	if err == nil {
		err = s.run(context.Background())
	}
	fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}

// run takes orders until SIGTERM, and runs tasks until the process is killed.
func (s shop) run(ctx context.Context) error {
	open, stop := signal.NotifyContext(ctx, syscall.SIGTERM)
	defer stop()
	db, err := s.connect(ctx, new(scratch.Cleanup)) // the process is killed in the end
	if err != nil {
		return err
	}
	redis := asynq.RedisClientOpt{Addr: s.Redis, Password: s.Password}
	config := asynq.Config{Concurrency: 10, LogLevel: asynq.FatalLevel}
	var handler asynq.Handler = asynq.HandlerFunc(func(ctx context.Context, task *asynq.Task) error {
		time.Sleep(10 * time.Millisecond) // the work
		_, err := db.ExecContext(ctx, db.insertSQL("runs"), string(task.Payload()))
		return err
	})
	var outbox *waybillasynq.Outbox
	newServer := asynq.NewServer
	ended := make(chan error)
	if s.System == withOutbox {
		st, err := db.openStore(ctx)
		if err != nil {
			return err
		}
		if outbox, err = waybillasynq.NewOutbox(st, redis, config); err != nil {
			return err
		}
		newServer, handler = outbox.NewServer, outbox.Handler(handler)
		go func() { ended <- outbox.Run(ctx) }()
	}
	if err := newServer(redis, config).Start(handler); err != nil {
		return err
	}

	// Requests arrive at random times and do not wait for each other, so a slow system gets as many as a fast one.
	client := asynq.NewClient(redis)
	var requests sync.WaitGroup
	request := func(order func() (id string, err error)) {
		requests.Go(func() {
			fmt.Print(requestLine)
			if id, err := order(); err == nil {
				fmt.Println(confirmedLine + id)
			}
		})
	}
	if s.Repeats {
		own, err := s.connect(ctx, new(scratch.Cleanup)) // its repeat must not wait behind the other requests
		if err != nil {
			return err
		}
		request(func() (string, error) { return repeatOrder(ctx, own, outbox, startTimeout, largeOrder()) })
	}
	for next := time.Now(); open.Err() == nil; time.Sleep(time.Until(next)) {
		next = next.Add(time.Duration(rand.ExpFloat64() * float64(time.Second) / float64(s.Rate)))
		request(func() (string, error) { return s.order(ctx, db, client, outbox) })
	}
	requests.Wait()
	fmt.Print(closedLine)
	return <-ended
}

// order handles one request, which has a timeout like that of an HTTP server.
func (s shop) order(
	ctx context.Context, db *database, client *asynq.Client, outbox *waybillasynq.Outbox,
) (id string, err error) {
	const timeout = 3 * time.Second
	if s.Repeats {
		return repeatOrder(ctx, db, outbox, timeout, func(execFunc) error { return nil })
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	id = uuid.NewString()
	task := asynq.NewTask("receipt", []byte(id), asynq.ProcessIn(s.Delay))
	err = db.inTx(ctx, func(tx waybill.Tx, exec execFunc) (err error) {
		if err := exec(db.insertSQL("orders"), id); err != nil {
			return err
		}
		switch s.System {
		case beforeCommit:
			err = enqueue(ctx, client, task)
		case withOutbox:
			_, err = outbox.Enqueue(ctx, tx, task)
		}
		return err
	})
	if err == nil && s.System == afterCommit {
		err = enqueue(ctx, client, task)
	}
	return id, err
}

// enqueue retries until the request times out. The task's id keeps a retry from adding a second copy.
func enqueue(ctx context.Context, client *asynq.Client, task *asynq.Task) error {
	for {
		_, err := client.EnqueueContext(ctx, task, asynq.TaskID(string(task.Payload())))
		if err == nil || errors.Is(err, asynq.ErrTaskIDConflict) {
			return nil
		}
		if pause(100*time.Millisecond)(ctx) != nil {
			return err
		}
	}
}
