// Package waybill is a transactional outbox. It saves background work in the same database transaction as your data,
// and then delivers it through the task queue that you already run. The work is never lost if the transaction commits,
// and never done if it rolls back.
//
// This package is where you declare events and their receivers. If your program already has Asynq tasks or publishes to
// RabbitMQ, start with [asynq.Outbox] or [amqp.Outbox] instead, which let you keep your handlers and consumers.
//
// There are four concepts to know:
//
//   - An event is a Go value that you fire inside a transaction.
//   - A receiver is a function, URL or command that handles one kind of event. The work of handling one event in one
//     receiver is called a delivery.
//   - The store is your own database, which has a row for each delivery. You open it with package [postgres], [mysql]
//     or [sqlite].
//   - The queue carries the ids of those rows to the workers, so you don't lose any work if you lose the queue. You
//     open it with package [asynq], [river], [amqp] or [local].
//
// Declare your events and receivers once, at startup:
//
//	reg := waybill.NewRegistry()
//	waybill.Declare[OrderPlaced](reg, "order.placed")
//	waybill.On(reg, "mail.receipt", sendReceipt) // func(ctx, OrderPlaced) error
//
// Open the store and the queue, and start [bridge.Run], which runs the receivers in this process:
//
//	store, err := postgres.Open(ctx, pool, reg)
//	queue, err := asynq.Open(redisURL)
//	go bridge.Run(ctx, store, queue)
//
// Then fire events in the transactions that you already have:
//
//	err = pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
//		// … save the order …
//		_, err := store.Fire(ctx, tx, OrderPlaced{ID: id})
//		return err
//	})
//
// When a receiver returns nil, its delivery has succeeded. When it returns an error, Waybill retries with a [Backoff].
// To choose what happens instead, return [Unavailable], [Snooze], [RetryAfter], [Defer] or [Permanent].
//
// # Guarantees
//
// An event exists if and only if its transaction committed. It goes to the receivers that the firing program declares,
// and to any that subscribe (see [Options].Subscribe). Each of them runs at least once.
//
// A receiver can run twice, because a worker can die before it has recorded the success. So pass
// [Delivery.IdempotencyKey] to any service that can use it to ignore repeated requests. If a receiver only writes to
// your database, declare it with [OnTx]. It then runs in the transaction that records its success, and its writes
// happen exactly once.
//
// # Where to find what
//
//   - Order per customer, concurrency and rates: [Flow] and [Limit].
//   - Later and periodic work: [Options.Delay] and [Every].
//   - One step after many deliveries: package [batch].
//   - Events of programs that do not declare the receiver: [Options.Subscribe].
//   - One delivery for each of several destinations: [OnEach], and package [webhooks] for your customers' URLs.
//   - Receivers that are URLs or commands, in a YAML file: package [declare].
//   - Tests of your receivers: package [waybilltest].
//   - Operations: the commands in [cli], the dashboard in [web], Prometheus in [metrics], and Go functions in [ops].
//
// The manual begins at docs/README.md in this module.
//
// # Plumbing
//
// You won't need [Take], [Taken], [Refusal], [Rows], [Row], [Lease], [Plan] or [PlannedDelivery] in an application.
// They are exported for Waybill's own workers and stores. You only need [Message] if you connect a queue of your own.
//
// [amqp]: https://pkg.go.dev/github.com/waybill-go/waybill/backend/amqp
// [amqp.Outbox]: https://pkg.go.dev/github.com/waybill-go/waybill/backend/amqp#Outbox
// [asynq]: https://pkg.go.dev/github.com/waybill-go/waybill/backend/asynq
// [asynq.Outbox]: https://pkg.go.dev/github.com/waybill-go/waybill/backend/asynq#Outbox
// [batch]: https://pkg.go.dev/github.com/waybill-go/waybill/batch
// [bridge.Run]: https://pkg.go.dev/github.com/waybill-go/waybill/bridge#Run
// [cli]: https://pkg.go.dev/github.com/waybill-go/waybill/cli
// [declare]: https://pkg.go.dev/github.com/waybill-go/waybill/declare
// [local]: https://pkg.go.dev/github.com/waybill-go/waybill/backend/local
// [metrics]: https://pkg.go.dev/github.com/waybill-go/waybill/metrics
// [ops]: https://pkg.go.dev/github.com/waybill-go/waybill/ops
// [mysql]: https://pkg.go.dev/github.com/waybill-go/waybill/store/mysql
// [postgres]: https://pkg.go.dev/github.com/waybill-go/waybill/store/postgres
// [river]: https://pkg.go.dev/github.com/waybill-go/waybill/backend/river
// [sqlite]: https://pkg.go.dev/github.com/waybill-go/waybill/store/sqlite
// [waybilltest]: https://pkg.go.dev/github.com/waybill-go/waybill/waybilltest
// [web]: https://pkg.go.dev/github.com/waybill-go/waybill/web
// [webhooks]: https://pkg.go.dev/github.com/waybill-go/waybill/worker/webhooks
package waybill
