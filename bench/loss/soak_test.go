//go:build soak

package main

import (
	"os"
	"testing"
	"time"
)

func TestMain(m *testing.M) {
	runAsShop()
	os.Exit(m.Run())
}

// run fails if the Outbox loses a task.
func TestEnqueueAfterCommitLosesTasksInAnOutage(t *testing.T) {
	for name, mysql := range map[string]bool{"postgres": false, "mysql": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			trials, err := run(t.Context(), options{Rate: 20, Calm: time.Second, MySQL: mysql}, []string{outage}, t.Output())
			if err != nil {
				t.Fatal(err)
			}
			if after, before := trials[0], trials[1]; after.lost == 0 || after.failed == 0 || before.failed == 0 {
				t.Errorf("after the commit: %+v, before the commit: %+v", after.counts, before.counts)
			}
		})
	}
}
