// Package bubble runs tests in simulated time, including tests with real servers.
//
// Waybill gives most of its calls a time limit. On the wall clock, a busy machine can end such a limit. Waybill then
// correctly tries again, and the test sees an extra error or run. In a bubble of [testing/synctest], the clock moves
// only when all goroutines wait for each other or for a timer. It stands still while one computes or waits for a
// socket, so the speed of the machine cannot change a result.
//
// SQLite needs nothing more. For PostgreSQL and Redis, use the clients of package services.
//
// If a test hangs, a goroutine probably keeps the clock from moving. Run the test with -timeout 10s, and look for a
// goroutine of the bubble whose state is not "durable". It waits for a socket, a process or a mutex, or it repeats a
// step without sleeping.
package bubble

import (
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// Start is the time at which each test begins. It is in the future, because Redis deletes a key that expires in
// the past.
var Start = time.Date(2060, time.January, 1, 0, 0, 0, 0, time.UTC)

// exits has a chan func() for each test in a bubble, by its name. Functions that are sent there run outside.
var exits sync.Map

// Test runs a test in simulated time. The test must call neither t.Run nor t.Parallel.
func Test(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	skipUnlessSelected(t)
	exit := make(chan func())
	defer close(exit)
	go func() {
		for f := range exit {
			go f()
		}
	}()
	exits.Store(t.Name(), exit)
	defer exits.Delete(t.Name())

	skipped := false
	synctest.Test(t, func(t *testing.T) {
		defer func() { skipped = t.Skipped() }()
		time.Sleep(time.Until(Start))
		// The clock stops with the test, but a closed pool of pgx can still have a sleeping goroutine.
		t.Cleanup(func() { time.Sleep(time.Minute) })
		test(t)
	})
	if skipped { // Go would report that the test has passed
		t.SkipNow()
	}
}

// Run runs a parallel subtest in simulated time.
func Run(t *testing.T, name string, test func(t *testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		Test(t, test)
	})
}

// Tick gives the next step of a test a later time than the previous one, as the wall clock would.
func Tick() { time.Sleep(10 * time.Microsecond) }

// Inside reports whether the test was started by [Test].
func Inside(t testing.TB) bool {
	_, ok := exits.Load(t.Name())
	return ok
}

// Outside calls f on the wall clock, while the test's clock stands still. Use it to start a server, because a
// goroutine of the bubble that waits for connections would stop the clock for good.
func Outside(t testing.TB, f func()) {
	exit, ok := exits.Load(t.Name())
	if !ok {
		f()
		return
	}
	var running sync.Mutex // a channel that is created here cannot be used outside
	returned := false
	running.Lock()
	exit.(chan func()) <- func() {
		defer running.Unlock()
		f()
		returned = true
	}
	running.Lock()
	if !returned { // f has called t.Fatal
		t.FailNow()
	}
}

// suites has the names of the tests that have called Suite.
var suites sync.Map

// Suite selects simulated time for the cases of storetest or backendtest that t runs. These public suites
// otherwise use the wall clock, because the clients of other servers may not work in a bubble.
func Suite(t *testing.T) {
	suites.Store(t.Name(), true)
	t.Cleanup(func() { suites.Delete(t.Name()) })
}

// Case runs a case of a public suite, in simulated time if its top-level test has called [Suite].
func Case(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	top, _, _ := strings.Cut(t.Name(), "/")
	if _, simulated := suites.Load(top); simulated {
		Test(t, test)
	} else {
		test(t)
	}
}
