//go:build soak

package main

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestShortRuns(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		args []string
		want string
	}{
		{[]string{"-slots", "4", "-no-window"}, "relay and worker"},
		{[]string{"-backends"}, "local, sqlite store"},
	} {
		t.Run(test.want, func(t *testing.T) {
			t.Parallel()
			c, err := parse(append(test.args, "-n", "150", "-runs", "1", "-latency", "50ms"))
			if err != nil {
				t.Fatal(err)
			}
			var out bytes.Buffer
			began := time.Now()
			if err := run(t.Context(), c, &out); err != nil || !strings.Contains(out.String(), test.want) {
				t.Errorf("run returned %v after %s and wrote\n%s", err, time.Since(began), out.String())
			}
		})
	}
}
