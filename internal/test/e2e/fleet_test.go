//go:build system || soak

package e2e

import (
	"context"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/internal/test/services"
)

// Two relays and two workers are restarted one after the other under load. The long leases
// make a lost message visible, because its delivery would be late.
func TestRollingRestart(t *testing.T) {
	t.Parallel()
	onEachQueue(t, long, func(b *testBundle) {
		fleet := b.startFleet()
		stopLoad := b.load()
		restarts := 0
		for end := time.Now().Add(fleetLasts); time.Now().Before(end) || restarts < len(fleet); restarts++ {
			i := restarts % len(fleet)
			b.stop(fleet[i])
			fleet[i] = b.start("shop", b.command(i))
			b.up(fleet[i])
			time.Sleep(loadGap) // new orders arrive before each restart
		}
		orders := stopLoad()
		b.settlesUndisturbed(orders)
		b.Logf("%d orders, %d restarts", orders, restarts)
	})
}

// Processes are killed at random times under load.
func TestRandomKills(t *testing.T) {
	t.Parallel()
	onEachQueue(t, short, func(b *testBundle) {
		fleet := b.startFleet()
		stopLoad := b.load()
		kills := 0
		for end := time.Now().Add(fleetLasts); time.Now().Before(end); kills++ {
			time.Sleep(rand.N(time.Second))
			i := rand.IntN(len(fleet))
			if !fleet[i].Running() {
				b.Fatalf("process %d has exited", fleet[i].PID())
			}
			fleet[i].Kill()
			fleet[i] = b.start("shop", b.command(i))
		}
		orders := stopLoad()
		lost, repeated := b.settles(orders)
		b.Logf("%d orders, %d kills, %d lost runs, %d repeated requests", orders, kills, lost, repeated)
		if repeated > lost {
			b.Error("more requests were repeated than runs were lost")
		}
	})
}

const fleetSize = 4

// command returns the command of a process in the fleet.
func (b *testBundle) command(i int) string {
	if b.queue == "local:" {
		return "run"
	}
	return []string{"relay", "worker"}[i%2]
}

func (b *testBundle) startFleet() []*process.Process {
	b.Helper()
	fleet := make([]*process.Process, fleetSize)
	for i := range fleet {
		fleet[i] = b.start("shop", b.command(i))
	}
	for _, p := range fleet {
		b.up(p)
	}
	return fleet
}

// load fires orders until stop is called, which returns their number. It waits while many
// deliveries are owed, so that a slow machine gets less work.
func (b *testBundle) load() (stop func() (orders int)) {
	ctx, cancel := context.WithCancel(context.Background())
	orders := 0
	var firing sync.WaitGroup
	firing.Go(func() {
		tick := time.NewTicker(loadGap)
		defer tick.Stop()
		for ctx.Err() == nil {
			owed, err := b.tryCount(context.Background(), `SELECT count(*) FROM waybill.delivery`)
			if err == nil && owed < 200 {
				err = b.tryFire(context.Background(), 10)
				orders += 10
			}
			if err != nil {
				b.Errorf("fire: %v", err)
				return
			}
			select {
			case <-ctx.Done():
			case <-tick.C:
			}
		}
	})
	stop = func() int {
		cancel()
		firing.Wait()
		return orders
	}
	b.Cleanup(func() { stop() })
	return stop
}

// onEachQueue runs a test with each queue of fleetQueues on PostgreSQL, and with Asynq on MySQL.
func onEachQueue(t *testing.T, lease time.Duration, test func(b *testBundle)) {
	for _, name := range append(slices.Clone(fleetQueues), "mysql") {
		t.Run(name, func(t *testing.T) {
			newDatabase := services.Postgres
			if name == "mysql" {
				newDatabase = services.MySQL
			}
			b := setupOn(t, newDatabase(t), lease, lease)
			// Some receivers are always running when a process ends.
			b.to.respond = func(http.ResponseWriter, *http.Request) { time.Sleep(loadGap) }
			switch name {
			case "local":
				b.use("local:")
			case "river":
				b.use("river:")
			case "rabbitmq":
				b.use(services.RabbitMQ(t))
			}
			test(b)
		})
	}
}
