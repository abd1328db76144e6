// Package ops has the operators' commands as Go functions. Use it to read or change deliveries from your own code,
// for example to cancel a reminder or to build an admin page. Do not query Waybill's tables for that, because a
// migration can change their columns. Packages [cli] and [web] are a ready-made command line and dashboard.
//
//   - [Status] returns the backlog, the processes and the problems.
//   - [List], [Delivery], [Event] and [Errors] show deliveries, which a [store.Filter] selects.
//   - [Retry], [Cancel] and [ReplayAll] change deliveries. An [Action] says who does that and why, or asks for a dry
//     run.
//   - [Pause], [Resume] and [SetLimit] change what may run.
//
// To make a change part of your own transaction, pass the result of the store's method WithTx as the store.
//
// # Plumbing
//
// [Clock], [Span], [Bytes], [Brief], [ProcessName] and [UnknownLane] write the texts of the
// commands and the dashboard. They are exported for these packages, and their wording can change.
//
// # Source files
//
// The prefix of a file says what its functions do:
//
//	status_*    Status reads the state of receivers, lanes and processes into a Report
//	forecast*   when a backlog will be done
//	problem_*   the rules that find problems in a Report; problem.go has their order
//	show_*      functions that only read, such as List, Delivery and Errors
//	action_*    functions that change something, and record who did it
//
// [cli]: https://pkg.go.dev/github.com/waybill-go/waybill/cli
// [web]: https://pkg.go.dev/github.com/waybill-go/waybill/web
package ops
