//go:build system || soak

package e2e

import (
	"context"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/cli"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
)

const ledgerRelease = "LEDGER_RELEASE"

// runLedger is a worker with an ordered receiver, one with targets, and a schedule. Its release 2 adds a receiver.
func runLedger() int {
	to := openRecord(os.Getenv(postingsRecord))
	reg := release{Service: "ledger", Receivers: lastRelease}.registry(to)
	options := waybill.Options{Lane: "ledger", Lease: bankLease}
	type tick struct{ At int64 }
	waybill.Declare[tick](reg, "tick")
	waybill.Every(reg, "ticks", "@every 1s", func(at time.Time) tick { return tick{at.Unix()} })
	waybill.On(reg, "ledger.ticks", func(ctx context.Context, t tick) error {
		return to.receive(ctx, posting{Account: "clock", N: int(t.At)})
	}, options)
	if os.Getenv(ledgerRelease) == "2" {
		waybill.On(reg, "ledger.added", to.receive, options)
	}
	return cli.Worker(reg)
}

// The installed command relays for a worker in Go, through kills of both, a lost queue, and a deploy that adds a receiver.
func TestAStockRelayServesAWorkerInGo(t *testing.T) {
	t.Parallel()
	for _, kind := range stores.Kinds() {
		t.Run(kind.Name, func(t *testing.T) {
			parallelButBusy(t)
			b := setupPostings(t, kind.Name, "sql")
			redis := services.OwnRedis(t)
			b.env = append(b.env, "WAYBILL_BACKEND="+redis.URL)
			started := func(p *process.Process) *process.Process {
				b.up(p)
				return p
			}
			startWorker := func(release int) *process.Process {
				b.env = append(b.env, ledgerRelease+"="+strconv.Itoa(release))
				return started(b.start("ledger"))
			}
			startRelay := func() *process.Process {
				return started(b.start("bridge", "relay", "--service", "ledger", "--lane", "ledger"))
			}
			by := poster{random: rand.New(rand.NewPCG(1, 1)), kind: "sql", most: 3}
			post := func() {
				for range 25 {
					_, err := b.postFromSQL(by)
					b.must(err)
				}
			}
			ticks := func() []int { return b.arrivals()[keyOf{"ledger.ticks", "clock"}] }
			awaitTick := func() {
				before := len(ticks())
				poll.Until(t, "the schedule to fire", func() bool { return len(ticks()) > before })
			}

			worker, relay := startWorker(1), startRelay()
			post()
			awaitTick()
			post()
			worker.Kill()
			post()
			worker = startWorker(1)
			awaitTick()
			post()
			relay.Kill()
			post()
			relay = startRelay()
			post()
			b.must(services.NewRedisClient(t, redis.URL).FlushAll(t.Context()).Err())

			startWorker(2)
			beforeDeploy := b.committed()
			post()
			b.stop(worker)
			post()
			awaitTick()
			b.run("bridge", "schedules", "pause", "ticks", "--reason", "the test ends")
			b.awaitIdle(func() {})

			b.expect(map[string]expectation{
				"ledger.plain": {}, "ledger.keyed": {ordered: true}, "ledger.targets east": {}, "ledger.targets west": {},
				"ledger.added": {after: beforeDeploy},
			})
			seen := map[int]bool{}
			for _, at := range ticks() {
				if seen[at] {
					t.Errorf("the schedule has fired twice for %d", at)
				}
				seen[at] = true
			}
			if !relay.Running() || !strings.Contains(relay.Log(), "the recorded receivers have changed") {
				t.Errorf("the relay hasn't followed the deploy: %s", relay.Log())
			}
		})
	}
}
