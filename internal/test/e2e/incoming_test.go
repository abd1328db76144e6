//go:build system || soak

package e2e

import (
	"database/sql"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
)

// journal returns an ordered receiver of postings.
//
// A kill at a random time seldom hits a relay while it fires rows. So the receiver's key function kills its relay, at the
// first postings with the numbers 3, 53, 103 and so on.
func journal(path string) *waybill.Registry {
	key := func(p posting) string {
		if p.N%50 == 3 && os.Mkdir(fmt.Sprint(path, "-killed-at-", p.N), 0o700) == nil {
			_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
		}
		return p.Account
	}
	reg := waybill.NewRegistry("shop")
	reg.AddLane(waybill.DefaultLane, waybill.LaneOptions{QueueLease: bankLease})
	waybill.Declare[posting](reg, postingName)
	waybill.On(reg, "journal", openRecord(path).receive,
		waybill.Options{Flow: &waybill.Flow{Key: waybill.KeyOf(key), Ordered: true}})
	return reg
}

// Producers insert rows and roll some back, while relays are killed. Each committed row must reach the receiver once,
// in the order of its key, and no transaction of a producer may fail.
func TestFireFromSQL(t *testing.T) {
	t.Parallel()
	for _, kind := range append(stores.Kinds(), stores.Kind{Name: "pgbouncer"}) {
		t.Run(kind.Name, func(t *testing.T) {
			parallelButBusy(t)
			b := setupPostings(t, kind.Name, "sql", "serializable")
			b.env = append(b.env, "WAYBILL_BACKEND="+services.OwnRedis(t).URL)
			worker := b.start("journal", "worker")
			relays := &relayFleet{postingsBundle: b}
			relays.replaceKilled()
			b.up(worker)

			began := time.Now()
			produced := make(chan error, 1)
			go func() { produced <- b.produceFromSQL() }()
			random := rand.New(rand.NewPCG(1, 0))
			for len(produced) == 0 {
				time.Sleep(time.Duration(random.Int64N(int64(sqlKillGap))))
				relays.kill(random.IntN(len(relays.running)))
				relays.replaceKilled()
			}
			b.must(<-produced)
			t.Logf("committed after %s", time.Since(began).Round(time.Millisecond))
			b.awaitIdle(relays.replaceKilled)

			arrived := b.expect(map[string]expectation{"journal": {ordered: true}})
			if _, err := os.Stat(b.path + "-killed-at-3"); err != nil || arrived < sqlEvents {
				t.Errorf("%d of %d events arrived; the kill inside a batch: %v", arrived, sqlEvents, err)
			}
			t.Logf("%d events and %d kills in %s", arrived, relays.kills, time.Since(began).Round(time.Millisecond))
		})
	}
}

// produceFromSQL commits sqlEvents postings. One producer is SERIALIZABLE. It has its own accounts, so that the other
// producers cause no conflict.
func (b *postingsBundle) produceFromSQL() error {
	var group errgroup.Group
	var committed atomic.Int64
	for i := range producers {
		by := poster{random: rand.New(rand.NewPCG(2, uint64(i))), kind: "sql", most: sqlBatch}
		if i == 0 {
			by.kind, by.level = "serializable", sql.LevelSerializable
		}
		group.Go(func() error {
			for committed.Load() < int64(sqlEvents) {
				n, err := b.postFromSQL(by)
				if err != nil {
					return err
				}
				committed.Add(int64(n))
				time.Sleep(loadGap / 4) // so the rows arrive during many batches and kills
			}
			return nil
		})
	}
	return group.Wait()
}

// relayFleet keeps three relays of journal running.
type relayFleet struct {
	*postingsBundle
	running [3]*process.Process
	kills   int
}

// kill lets a relay start first, so that a busy machine also makes progress.
func (f *relayFleet) kill(i int) {
	p := f.running[i]
	poll.Until(f.T, "the relay to start", func() bool { return strings.Contains(p.Log(), "relay started") || !p.Running() })
	p.Kill()
}

func (f *relayFleet) replaceKilled() {
	for i, p := range f.running {
		if p != nil && p.Running() {
			continue
		}
		if p != nil && p.Status() != -1 {
			f.Fatalf("relay %d has exited: %s", p.PID(), p.Log())
		}
		if p != nil {
			f.kills++
		}
		f.running[i] = f.start("journal", "relay")
	}
}
