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
//	reg := waybill.NewRegistry("shop")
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
// To choose what happens instead, return [Unavailable], [Snooze], [RetryAfter], [Defer], [Permanent] or [Cancel].
//
// # Guarantees
//
// An event exists if and only if its transaction committed. It goes to the receivers of the firing program's service,
// and to any that subscribe (see [Options].Subscribe). Each of them runs at least once.
//
// A receiver can run twice, because a worker can die before it has recorded the success. So pass
// [Delivery.IdempotencyKey] to any service that can use it to ignore repeated requests. If a receiver only writes to
// your database, declare it with [OnTx]. It then runs in the transaction that records its success, and its writes
// happen exactly once.
//
// # Transactions
//
// A call that writes uses the transaction in its context, and returns an error if it can't. That transaction can come
// from the InTx of [postgres.DB] or [sqltx.DB], from [WithTx], or from an [OnTx] receiver. To leave it, pass
// WithTx(ctx, nil).
//
// # Where to find what
//
// If you keep your Asynq tasks or RabbitMQ messages:
//
//   - Enqueue or publish in a transaction: [asynq.Outbox] and [amqp.Outbox].
//   - List and change tasks: [asynq.Inspector], and package [asynqmetrics] for Asynq's Prometheus metrics.
//   - Store each message of your own RabbitMQ queue once, as an event: [amqp.Inbox].
//
// To fire events:
//
//   - In the transactions of database/sql, GORM and other libraries: [FromSQL].
//   - Only once, with headers, or for a later time: [Envelope].
//   - Periodically: [Every]. If each customer has their own times, use [EveryKey] and package [schedule].
//   - After many other events have been handled: package [batch].
//   - With a correlation id, or without delivering them: [WithCorrelation] and [Suppress].
//   - With their own retention, or a new version of their payload: [EventOptions].
//
// To receive them:
//
//   - One at a time, many in one call, or in a transaction: [On], [OnMany] and [OnTx].
//   - Once for each of several destinations: [OnEach], and package [webhooks] for your customers' URLs.
//   - At a URL or in a command: packages [httpreceiver] and [execreceiver], or [declare] for a YAML file.
//   - From other services: [Options.Subscribe].
//   - In order per customer, or with limits on concurrency and rates: [Flow] and [Limit].
//   - Within one quota that several receivers share: [Flow.SharedRate].
//   - After a delay, or only while they are fresh: [Options.Delay] and [Options.ExpiresAfter].
//   - With an event of its own if a delivery fails for good: [Options.OnFailure].
//
// To test and operate:
//
//   - Tests of your code: package [waybilltest], with [asynqtest] and [amqptest] for the Outboxes.
//   - Relays and workers that run separately, or in your own consumer: packages [relay] and [worker].
//   - A fallback queue, or an adapter for your own: package [backend].
//   - Operations: the commands in [cli], the dashboard in [web], Prometheus in [metrics], and Go functions in [ops].
//   - How many workers you need: package [sizing].
//
// The manual begins at docs/README.md in this module.
//
// # How a delivery runs
//
// A store writes the rows that [Registry.Plan] returns. A relay claims a row and sends a [Message] through the queue.
// A worker then calls [Take], which only succeeds under that claim, and keeps the row with a [Lease] while the receiver
// runs. Packages [relay] and [worker] do all this for you.
//
// [amqp]: https://pkg.go.dev/github.com/waybill-go/waybill/backend/amqp
// [amqp.Inbox]: https://pkg.go.dev/github.com/waybill-go/waybill/backend/amqp#Inbox
// [amqp.Outbox]: https://pkg.go.dev/github.com/waybill-go/waybill/backend/amqp#Outbox
// [amqptest]: https://pkg.go.dev/github.com/waybill-go/waybill/waybilltest/amqptest
// [asynq]: https://pkg.go.dev/github.com/waybill-go/waybill/backend/asynq
// [asynq.Inspector]: https://pkg.go.dev/github.com/waybill-go/waybill/backend/asynq#Inspector
// [asynq.Outbox]: https://pkg.go.dev/github.com/waybill-go/waybill/backend/asynq#Outbox
// [asynqmetrics]: https://pkg.go.dev/github.com/waybill-go/waybill/backend/asynq/metrics
// [asynqtest]: https://pkg.go.dev/github.com/waybill-go/waybill/waybilltest/asynqtest
// [backend]: https://pkg.go.dev/github.com/waybill-go/waybill/backend
// [batch]: https://pkg.go.dev/github.com/waybill-go/waybill/batch
// [bridge.Run]: https://pkg.go.dev/github.com/waybill-go/waybill/bridge#Run
// [cli]: https://pkg.go.dev/github.com/waybill-go/waybill/cli
// [declare]: https://pkg.go.dev/github.com/waybill-go/waybill/declare
// [execreceiver]: https://pkg.go.dev/github.com/waybill-go/waybill/worker/execreceiver
// [httpreceiver]: https://pkg.go.dev/github.com/waybill-go/waybill/worker/httpreceiver
// [local]: https://pkg.go.dev/github.com/waybill-go/waybill/backend/local
// [metrics]: https://pkg.go.dev/github.com/waybill-go/waybill/metrics
// [mysql]: https://pkg.go.dev/github.com/waybill-go/waybill/store/mysql
// [ops]: https://pkg.go.dev/github.com/waybill-go/waybill/ops
// [postgres]: https://pkg.go.dev/github.com/waybill-go/waybill/store/postgres
// [postgres.DB]: https://pkg.go.dev/github.com/waybill-go/waybill/store/postgres#DB
// [relay]: https://pkg.go.dev/github.com/waybill-go/waybill/relay
// [river]: https://pkg.go.dev/github.com/waybill-go/waybill/backend/river
// [schedule]: https://pkg.go.dev/github.com/waybill-go/waybill/schedule
// [sizing]: https://pkg.go.dev/github.com/waybill-go/waybill/sizing
// [sqlite]: https://pkg.go.dev/github.com/waybill-go/waybill/store/sqlite
// [sqltx.DB]: https://pkg.go.dev/github.com/waybill-go/waybill/store/sqltx#DB
// [waybilltest]: https://pkg.go.dev/github.com/waybill-go/waybill/waybilltest
// [web]: https://pkg.go.dev/github.com/waybill-go/waybill/web
// [webhooks]: https://pkg.go.dev/github.com/waybill-go/waybill/worker/webhooks
// [worker]: https://pkg.go.dev/github.com/waybill-go/waybill/worker
package waybill
