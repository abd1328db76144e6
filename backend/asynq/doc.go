// Package asynq connects Waybill with Asynq on Redis. It has three products.
//
// A [Backend] uses Asynq as the queue of Waybill's lanes. A message is an ordinary task, which Asynq's tools
// show. Asynq does not retry or archive it, because the row in the database has the outcome. If Redis loses
// messages, relays send them again.
//
// An [Outbox] is for a program that has its own Asynq tasks, handlers and servers. It makes enqueueing a task
// part of a database transaction.
//
// An [Inspector] replaces asynq.Inspector in such a program. It also sees the tasks in the database.
//
// The files begin with the name of their product. The files legacy_*.go handle what earlier releases have
// left. Only package internal/layout has Asynq's Redis keys, scripts and encodings.
//
// The constructors return an error if the program is built with a release of Asynq that keeps its tasks in
// another way. The error names the tested versions.
package asynq
