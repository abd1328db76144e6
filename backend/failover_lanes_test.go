package backend_test

import (
	"context"
	"log/slog"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill/backend"
)

// partlyBroken is a server with one queue that fails, like a cluster without one node.
type partlyBroken struct {
	server
	broken string
	probes atomic.Int64
}

func (s *partlyBroken) Depth(_ context.Context, queue string) (backend.Depth, error) {
	s.probes.Add(1)
	if queue == s.broken {
		return backend.Depth{}, errRefused
	}
	return backend.Depth{}, nil
}

func TestFailoverSharesProbesBetweenLanes(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		lanes    int
		broken   string
		switches int64
	}{{1, "", 0}, {50, "", 0}, {50, "37", 50}} {
		synctest.Test(t, func(t *testing.T) {
			first := &partlyBroken{broken: c.broken}
			queue := backend.Failover(first, &server{}, backend.FailoverOptions{Logger: slog.New(slog.DiscardHandler)})
			var switches atomic.Int64
			for i := range c.lanes {
				go queue.(backend.Switcher).Watch(t.Context(), strconv.Itoa(i), func(error) { switches.Add(1) })
			}
			time.Sleep(time.Minute - time.Millisecond)
			if first.probes.Load() != 240 || switches.Load() != c.switches {
				t.Errorf("%+v: %d switches and %d probes in a minute, want 240 probes", c, switches.Load(), first.probes.Load())
			}
		})
	}
}
