// Package waybill is a transactional outbox. It records work in your database transaction, and delivers that work
// through the task queue that you already run. So work is never lost after a commit, and never done after a
// rollback.
//
// Use this package to declare events and their receivers. If your program already has Asynq tasks or publishes to
// RabbitMQ, start with [asynq.Outbox] or [amqp.Outbox] instead, because they keep your handlers and consumers.
//
// Four terms occur everywhere:
//
//   - An event is a Go value that you fire inside a transaction.
//   - A receiver is a function, URL or command that handles one kind of event. One event for one receiver is a
//     delivery.
//   - The store is your database, through package [postgres], [mysql] or [sqlite]. It keeps a row for each delivery.
//   - The queue carries the ids of these rows to workers, so losing the queue loses no work. It comes from package
//     [asynq], [river], [amqp] or [local].
//
// Declare events and receivers once, at the start of the program:
//
//	reg := waybill.NewRegistry()
//	waybill.Declare[OrderPlaced](reg, "order.placed")
//	waybill.On(reg, "mail.receipt", sendReceipt) // func(ctx, OrderPlaced) error
//
// Open the store and the queue, and let [bridge.Run] deliver in this process:
//
//	store, err := postgres.Open(ctx, pool, reg)
//	queue, err := asynq.Open(redisURL)
//	go bridge.Run(ctx, store, queue)
//
// Fire in the transaction that you already have:
//
//	err = pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
//		// … save the order …
//		_, err := store.Fire(ctx, tx, OrderPlaced{ID: id})
//		return err
//	})
//
// A delivery has succeeded when its receiver returns nil. After an error it is retried with a [Backoff], unless the
// error comes from [RetryAfter], [Defer] or [Permanent].
//
// # Guarantees
//
// An event exists if and only if its transaction committed. A receiver gets it only if the firing program declares
// that receiver, or if it subscribes: see [Options].Subscribe. It then runs at least once. A receiver declared with
// [OnTx] writes in the transaction that records its success, so its writes happen once.
//
// A side effect outside the database can happen twice, because a worker can die before it records the success. Send
// [Delivery.IdempotencyKey] to destinations that can ignore repeated requests.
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
// [Take], [Taken], [Refusal], [Rows], [Row], [Lease], [Plan] and [PlannedDelivery] are exported for the workers and
// stores of this module. Applications do not need them. Only an adapter for a queue needs [Message].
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
