// Package behaviour tests that a program behaves the same with the checkout as it did with the last release.
//
// The test builds the program in the folder "program" against both, plays the same scenarios with each, and compares
// what a user would see: how often each delivery started, how it ended, which failure events fired, how many runs there
// were at once, and whether a healthy receiver in another lane kept working. A difference fails the test, unless
// intended_test.go lists it with its reason.
//
//	eval "$(make -s services)"
//	go test -tags system ./internal/test/behaviour                               # what CI runs
//	go test -tags soak ./internal/test/behaviour                                 # all scenarios
//	go test -tags soak ./internal/test/behaviour -v -run Behaviour/mysql/kills   # some, with their logs and facts
//
// Add -count=1 after you change Waybill, because Go's test cache doesn't know what the program is built from.
//
// A scenario is named place/trouble/options, where the place is postgres, mysql, sqlite or outbox. The subtest "proof"
// plants faults in one side, and checks that the comparison finds them.
//
// # Adding a scenario
//
// Write a function with the steps in steps_test.go, and add it to the list in scenarios_test.go. If it makes sense with
// every ordinary option, add it to combinations_test.go instead. Run it once with -v, and check that its facts are the
// ones that you expect. A scenario that needs the worker's hooks goes into results_test.go. End it with noteDetails if
// you can, which also compares each run, each call of a hook and the history.
//
// The facts must stay the same if the machine pauses for 6 seconds at any point, so follow these rules:
//
//   - To make a run slow, block it until the scenario opens the gate. Only blocked runs count as running at once,
//     because quick ones overlap by chance.
//   - Use await for what both sides have to do, and allow for what only one may do. What you allow must either happen
//     long before the limit, or not at all.
//   - Only kill the program or end the scenario when every job has finished, is blocked, or can't start.
//   - If chance decides which of several jobs runs, give them the same name.
package behaviour
