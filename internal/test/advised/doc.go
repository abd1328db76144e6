// Package advised tests that a team which follows the planner's advice meets its goal.
//
// Each seed gives one scenario: some receivers, their traffic, and the workers that they have today. The traffic goes
// through real relays and workers in simulated time, and the planner reads the history. Then the same traffic runs
// again, once with the advised workers, and once with so few that the advice would be wasteful if they were enough. The
// test measures the waits in its receivers, so it doesn't share any code with the planner. The soak also
// runs some scenarios on Asynq, River and RabbitMQ, on the wall clock.
//
// A second test does the same for the default answer from averages, with up to five receivers and 500 runs a second.
//
// The seed fixes the traffic, but not the order of goroutines or the random part of a backoff. -v prints each result:
//
//	go test ./internal/test/advised -v -seeds 17
//	go test ./internal/test/advised -v -seeds 0-99
package advised
