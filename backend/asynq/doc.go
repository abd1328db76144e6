// Package asynq connects Waybill to Asynq and Redis. Which part you need depends on your program:
//
//   - If you have your own Asynq tasks, handlers and servers, use an [Outbox]. It makes enqueueing a task part of your
//     database transaction, and your handlers don't change. See docs/from-asynq.md.
//   - If you use an Outbox, replace [asynq.Inspector] with this package's [Inspector], because Asynq's can't see the
//     tasks that are still waiting in the database.
//   - If you fire events to Waybill's receivers, get a [Backend] from [Open] and pass it to [bridge.Run]. Redis then
//     carries the ids of the deliveries to the workers. See docs/backends/asynq.md.
//   - If those receivers should run in your own Asynq server, start it with [RunServer]. See docs/backends/consumer.md.
//
// The Backend's messages are ordinary tasks, so you can see them in Asynq's tools. Asynq never retries or archives
// them, because outcomes are tracked in the database. If Redis loses tasks of the Outbox or the Backend, Waybill sends
// them again.
//
// This package has the same name as Asynq's own, so import it under another one if you need both:
//
//	import waybillasynq "github.com/waybill-go/waybill/backend/asynq"
//
// This package reads and writes Asynq's Redis keys directly. If you build with a version of Asynq that stores tasks
// differently, the constructors return an error that lists the tested versions.
// That check doesn't cover other programs that use the same Redis.
//
// # Source files
//
// Each file's name says whether it belongs to the Backend, the Outbox or the Inspector. The files legacy_*.go handle
// what earlier releases have left in Redis. Everything that depends on Asynq's Redis keys, scripts and encodings is in
// package internal/layout.
//
// [bridge.Run]: https://pkg.go.dev/github.com/waybill-go/waybill/bridge#Run
package asynq
