//go:build system || soak

package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/store/postgres"
)

// This follows the guide, from the program of Waybill 0.10.0, with two replicas that are replaced one at a time. Both
// commit messages with the same keys all along. Kafka is down during the first half of each deploy, so that the replicas
// have to publish what another release has fired.
func TestSwitchInARollingDeploy(t *testing.T) {
	t.Parallel()
	for _, client := range clients {
		withVersion(t, client, newest, func(b *testBundle) {
			const keys = 11 // odd, so that each key alternates between the replicas
			var replicas [2]*process.Process
			var inputs [2]io.Writer
			replace := func(i int, program string, args ...string) {
				cmd := b.replica(program, args...)
				inputs[i] = must(cmd.StdinPipe())
				leaving := replicas[i]
				replicas[i] = b.run(cmd)
				if leaving != nil {
					leaving.Signal(syscall.SIGTERM)
					poll.Until(b, "the old replica's stop", func() bool { return !leaving.Running() })
				}
			}
			fired := 0
			traffic := func() {
				for range 6 * keys {
					must(fmt.Fprintf(inputs[fired%2], "key-%d %d\n", fired%keys, fired))
					fired++
					poll.Until(b, "the commit", func() bool { return b.count(`waybill.event WHERE name = 'kafka.message'`) == fired })
				}
			}
			deploy := func(args ...string) {
				b.down.Store(true)
				traffic()
				replace(0, b.program, args...)
				traffic()
				b.down.Store(false)
				traffic()
				replace(1, b.program, args...)
				traffic()
			}

			replace(0, previous.build())
			replace(1, previous.build())
			traffic()
			deploy("-switch", "1")
			deploy("-switch", "2")
			began := time.Now()
			poll.Until(b, "the old shards", func() bool { return b.count(`waybill.delivery WHERE target NOT LIKE '%/%'`) == 0 })
			b.Log("the old shards were empty after", time.Since(began).Round(100*time.Millisecond))
			deploy()
			b.awaitPending(0)

			ids, got := map[string]bool{}, map[string][]int{}
			for _, r := range b.published(*topic) {
				if id := string(r.Headers[0].Value); !ids[id] {
					ids[id], got[string(r.Key)] = true, append(got[string(r.Key)], must(strconv.Atoi(string(r.Value))))
				}
			}
			for key := range keys {
				var want []int
				for n := key; n < fired; n += keys {
					want = append(want, n)
				}
				if got := got[fmt.Sprint("key-", key)]; !slices.Equal(got, want) {
					b.Errorf("key-%d has %v, want %v", key, got, want)
				}
			}
		})
	}
}

// If inTurn read the table of another namespace, it would never find an older message, and nothing would be in order.
func TestTheSwitchRefusesAnotherNamespace(t *testing.T) {
	t.Parallel()
	b := setup(t, clients[0])
	kafka, reg, options := must(connect(b.client, b.broker)), waybill.NewRegistry("shop"), postgres.Options{Namespace: "shop"}
	defer kafka.Close()
	declareOutbox(reg, sharder(kafka), inTurn(b.pool, kafka))
	must(postgres.Migrate(b.Context(), b.pool, options))
	b.store = must(postgres.Open(b.Context(), b.pool, reg, options))
	b.fire(0, 1, numbered)

	ctx, stop := context.WithCancel(b.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	running.Go(func() { bridge.Run(ctx, b.store, local.New()) })
	poll.Until(b, "the first call", func() bool { return b.count(`shop.delivery WHERE last_error = ''`) == 0 })
	if b.count(`shop.delivery WHERE last_error LIKE '%namespace%'`) != 1 {
		t.Error("want the message to wait, with an error about the namespace")
	}
}
