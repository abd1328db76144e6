// Package asynq connects Waybill with Asynq on Redis. Choose by what your program has:
//
//   - Use an [Outbox] if the program has its own Asynq tasks, handlers and servers. The Outbox makes enqueueing a
//     task part of a database transaction, and the handlers stay as they are. See docs/from-asynq.md.
//   - Use an [Inspector] in place of [asynq.Inspector] in such a program, because Asynq's Inspector does not see the
//     tasks that still wait in the database.
//   - Use a [Backend], from [Open], if the program fires events to Waybill's receivers. Pass it to [bridge.Run], and
//     Redis carries the ids of the deliveries to the workers. See docs/backends/asynq.md.
//
// A message of the Backend is an ordinary task, which Asynq's tools show. Asynq does not retry or archive it,
// because the row in the database has the outcome. If Redis loses tasks of the Outbox or the Backend, relays send
// them again.
//
// This package has the same name as Asynq's own, so import it under another one if you need both:
//
//	import waybillasynq "github.com/waybill-go/waybill/backend/asynq"
//
// The package reads and writes Asynq's Redis keys. So its constructors return an error if the program is built with
// a release of Asynq that stores tasks in another way. The error names the tested versions.
//
// # Source files
//
// The names of the files begin with backend, outbox or inspector. The files legacy_*.go handle what earlier releases
// have left in Redis. Only package internal/layout has Asynq's Redis keys, scripts and encodings.
//
// [bridge.Run]: https://pkg.go.dev/github.com/waybill-go/waybill/bridge#Run
package asynq
