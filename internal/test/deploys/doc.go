// Package deploys tests that no deploy loses an event or runs it twice.
//
// A scenario is a service with an API and two worker programs, each in a process of its own. While the API keeps firing,
// the test plays random steps: it adds events, and it adds, renames, moves, replaces and removes receivers. The programs
// of a step are deployed in any order, with or without an overlap, and some are killed or rolled back.
//
// A job is what a receiver does, whatever its name is at the moment. The API records each event in its own table, and the
// receivers record each run in another, both in the transaction that they share with Waybill. From those tables and the
// history of the deploys, oracle_test.go decides how often each job has to run for each event, and what the status has to
// say.
//
//	eval "$(make -s services)"
//	go test -tags system ./internal/test/deploys                              # what CI runs
//	go test -tags soak ./internal/test/deploys -timeout 1h                    # more seeds, and longer scenarios
//	go test -tags soak ./internal/test/deploys -v -run Deploys/mixed-7/mysql  # one scenario, with its steps
//	go test -tags system ./internal/test/deploys -seed 40 -steps rename,move  # other seeds, or only some kinds of step
//	go test -tags system ./internal/test/deploys -commit f147e655             # 0.15.0 instead of the checkout, which fails
//
// Add -count=1 after you change Waybill, because Go's test cache doesn't know what the program is built from. A seed
// always gives the same steps, but not the same timing.
package deploys
