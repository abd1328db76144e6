//go:build soak

package advised

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/connect/wire"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
)

// Each real queue has its own way to choose a worker, which matters most if workers are small and keep spare slots.
func TestAdviceForSmallWorkersOnRealQueues(t *testing.T) {
	var all sync.WaitGroup // the cases mostly wait, so more of them can run at once than t.Parallel allows
	defer all.Wait()
	for name, server := range map[string]func(testing.TB) string{
		"Asynq":    services.Redis,
		"RabbitMQ": services.RabbitMQ,
		"River":    func(t testing.TB) string { return "river+" + services.Postgres(t) },
	} {
		for seed := range 2 { // idle receivers, and a dominant key
			all.Go(func() {
				t.Run(fmt.Sprint(name, "-", seed), func(t *testing.T) {
					bubble.WallClock(t)
					s := newScenario(seed, 4)
					s.local, s.connect, s.namespace = false, connectTo(t, server(t)), fmt.Sprint("advised", rand.Uint32())
					follow(t, s, knownFailure{})
				})
			})
		}
	}
}

func connectTo(t *testing.T, url string) func() (backend.TaskBackend, func()) {
	options := wire.QueueOptions{URL: url, Logger: quiet}
	if _, err := wire.MigrateQueue(t.Context(), options); err != nil {
		t.Fatal(err)
	}
	return func() (backend.TaskBackend, func()) {
		queue, disconnect, err := wire.OpenQueue(t.Context(), options)
		if err != nil {
			t.Fatal(err)
		}
		return queue, disconnect
	}
}
