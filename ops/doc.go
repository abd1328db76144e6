// Package ops lets you do from Go what operators do with the bridge command, for example to cancel a reminder or to
// build your own admin page. Use it rather than querying Waybill's tables, whose columns can change in a migration. If
// you just want a command line or a dashboard, see packages [cli] and [web].
//
//   - [Status] returns the backlog, the processes and the problems.
//   - [List], [Delivery], [Event] and [Errors] show deliveries. You select them with a [store.Filter].
//   - [Retry], [Cancel] and [ReplayAll] change deliveries. Pass an [Action] to record who did it and why, or to ask for
//     a dry run.
//   - [Batches] shows the progress of batches, and [CancelBatch] cancels one.
//   - [Pause], [Resume] and [SetLimit] control what is allowed to run.
//   - [Leftovers] tells you whether removing Waybill would lose any work.
//
// A change is part of its context's transaction, if there is one: see [waybill.WithTx]. Reads never are.
//
// If a request is invalid, or refers to something that doesn't exist, you get an [InputError] or a [NotFoundError].
//
// # Source
//
// The files action*.go change something, and record who did it. attempt.go retries one delivery and waits for the
// result. The other files only read, and a query is in the file of its result's type. Package internal/status/console
// turns an operator's selection into the arguments of these functions.
//
// Longer calculations and shared reads are in these packages, where imports point only downwards:
//
//	internal/status/show     explains why a delivery waits, and calculates the traffic of each minute
//	internal/status/problem  has a file for each kind of problem, and its comment explains how to add one
//	internal/status/read     reads the store into a value that does not change afterwards
//	internal/status/phrase   texts that several of them need
//
// [cli]: https://pkg.go.dev/github.com/waybill-go/waybill/cli
// [web]: https://pkg.go.dev/github.com/waybill-go/waybill/web
package ops
