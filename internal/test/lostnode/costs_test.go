//go:build soak

package lostnode

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/fault"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store/postgres"
)

// TestWhatALeaseCosts checks the manual's figures in simulated time. Each fault begins at its worst moment, which is just
// after an extension of the lease for a restart, and just before one for an outage.
func TestWhatALeaseCosts(t *testing.T) {
	const s, moment = time.Second, 10 * time.Millisecond
	for _, c := range []struct{ lease, extension, survives time.Duration }{
		{40 * s, 40 * s / 3, 20 * s},
		{defaultLease, extension, 68 * s},
		{longLease, 100 * s, 175 * s},
	} {
		bubble.Run(t, fmt.Sprint(c.lease, "/restart"), func(t *testing.T) {
			sim := simulate(t, c.lease)
			time.Sleep(c.extension + moment)
			sim.link.Hold()
			lost := time.Now()
			sim.addNode(sim.database)
			select {
			case <-sim.runs:
				t.Logf("restarted after %.1f s", time.Since(lost).Seconds())
			case <-time.After(c.lease + slack):
				t.Error("the job hasn't restarted")
			}
			sim.link.Restore()
		})
		for name, begin := range map[string]func(*fault.Proxy){silent: (*fault.Proxy).Hold, refused: (*fault.Proxy).Cut} {
			bubble.Run(t, fmt.Sprint(c.lease, "/", name), func(t *testing.T) {
				sim := simulate(t, c.lease)
				time.Sleep(c.extension - moment)
				begin(sim.link)
				time.Sleep(c.survives)
				sim.link.Restore()
				time.Sleep(c.lease - c.survives)
				if err := context.Cause(sim.first); err != nil {
					t.Errorf("an outage of %s has cancelled the run: %v", c.survives, err)
				}
			})
		}
	}
}

// simulation has one job, which runs until its context ends.
type simulation struct {
	t        *testing.T
	lease    time.Duration
	database string
	link     *fault.Proxy    // of the first node
	first    context.Context // of the first run
	runs     chan context.Context
}

// simulate returns when the job has started.
func simulate(t *testing.T, lease time.Duration) *simulation {
	s := &simulation{t: t, lease: lease, database: services.Migrated(t), runs: make(chan context.Context, 10)}
	link, database := through(t, s.database)
	_, err := s.addNode(database).FireNow(t.Context(), mail{})
	must(t, err)
	s.link, s.first = link, <-s.runs
	return s
}

func (s *simulation) addNode(database string) *postgres.Store {
	reg, log := waybill.NewRegistry("shop"), slog.New(slog.DiscardHandler)
	reg.SetDefaultLease(s.lease)
	waybill.Declare[mail](reg, "mail")
	waybill.On(reg, "send", func(ctx context.Context, _ mail) error {
		s.runs <- ctx
		<-ctx.Done()
		return ctx.Err()
	}, waybill.Options{Timeout: time.Hour})
	st, err := postgres.Open(s.t.Context(), services.Pool(s.t, database), reg, postgres.Options{Logger: log})
	must(s.t, err)
	var running sync.WaitGroup
	running.Go(func() {
		if err := bridge.Run(s.t.Context(), st, local.New(), bridge.Options{Logger: log}); err != nil {
			s.t.Error(err)
		}
	})
	s.t.Cleanup(func() { running.Wait(); st.Close() })
	return st
}
