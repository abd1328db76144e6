//go:build system || soak

package sqlite_test

import (
	"testing"
)

func TestOtherProcessesNotify(t *testing.T) {
	t.Parallel()
	st, path := newFile(t)
	notified := listen(t, st, "default")
	process, _ := startChild(t, "fire", path)
	waitForNotification(t, notified, "an event of another process")
	if err := process.Wait(); err != nil {
		t.Fatal(err)
	}
}
