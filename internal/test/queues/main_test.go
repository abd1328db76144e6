package queues_test

import (
	"os"
	"os/signal"
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) {
	// The first call of Notify starts goroutines for the whole process, so RunServer must not make it in simulated time.
	first := make(chan os.Signal, 1)
	signal.Notify(first, os.Interrupt)
	signal.Stop(first)
	goleak.VerifyTestMain(m)
}
