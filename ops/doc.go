// Package ops has the operators' commands as Go functions. Use it to read or change deliveries from your own code,
// for example to cancel a reminder or to build an admin page. Do not query Waybill's tables for that, because a
// migration can change their columns. Packages [cli] and [web] are a ready-made command line and dashboard.
//
//   - [Status] returns the backlog, the processes and the problems.
//   - [List], [Delivery], [Event] and [Errors] show deliveries, which a [store.Filter] selects.
//   - [Retry], [Cancel] and [ReplayAll] change deliveries. An [Action] says who does that and why, or asks for a dry
//     run.
//   - [Batches] shows the progress of batches, and [CancelBatch] cancels one.
//   - [Pause], [Resume] and [SetLimit] change what may run.
//
// To make a change part of your own transaction, pass the result of the store's method WithTx as the store.
//
// A request that cannot be carried out as it is returns an [InputError] or a [NotFoundError].
//
// # Plumbing
//
// Names that are marked as plumbing are exported only for the commands and the dashboard. They stay, but the
// wording of their texts can change.
//
// # Source
//
// The files action*.go change something, and record who did it. attempt.go retries one delivery and waits for the
// result. The other files only read. A query is in the file of its result's type, and most of the plumbing is in
// page_*.go. Package internal/selection turns an operator's selection into the arguments of these functions.
//
// Longer calculations and shared reads are below ops/internal, where imports point only downwards:
//
//	show    explains why a delivery waits, and calculates the traffic of each minute
//	find    judges a state; outcome.go has the rule of OK, and find.go lists the causes
//	read    reads the store into a value that does not change afterwards
//	phrase  texts that several of them need
//
// A new kind of problem needs a function in package find, a row in the table of internal/advice/problem, and an
// incident in internal/test/incidents.
//
// [cli]: https://pkg.go.dev/github.com/waybill-go/waybill/cli
// [web]: https://pkg.go.dev/github.com/waybill-go/waybill/web
package ops
