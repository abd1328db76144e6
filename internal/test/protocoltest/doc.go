// Package protocoltest runs relays, workers and operators against a store in random order,
// with random faults. It has only tests.
//
// Queues lose, repeat, delay and forge messages. Relays and workers are killed, or stop for
// longer than their lease and continue. Answers of the database are lost, and its clock
// jumps. On MySQL, up to 8 producers keep their transactions open during these steps, at
// REPEATABLE READ.
//
// After each step the test compares every delivery with a model, and checks that:
//
//   - two workers never run a delivery at the same time under valid leases
//   - an outcome counts once, and only under the claim that holds the row
//   - an old message, claim or ack changes nothing, even after a retry
//   - claimed_at only grows on a row
//   - a claimed row is never cancelled or retried, and a row of a paused lane is never taken
//   - a transactional receiver writes once for each success
//   - each event has one delivery for each receiver and target, even after replays
//   - no owed delivery is lost: without faults, one round settles every delivery
//
// The store in memory must pass the same test. Without any one of its guards it must fail,
// which shows that the test finds such mistakes. `make soak` checks that.
package protocoltest
