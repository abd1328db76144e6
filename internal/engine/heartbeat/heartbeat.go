// Package heartbeat writes the rows of relays and workers in the process table. It also
// warns when processes of one namespace declare different receivers.
package heartbeat

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/buildinfo"
	"github.com/waybill-go/waybill/internal/engine/flow"
	"github.com/waybill-go/waybill/internal/stored"
	"github.com/waybill-go/waybill/store"
)

const (
	interval    = 10 * time.Second
	timeout     = 5 * time.Second // of each call to the database
	stopTimeout = time.Second     // a stop must not wait long for a broken database
	compareEach = 6               // heartbeats between two comparisons, which read all rows
)

// Start writes the row of a process now and every 10 s, until stop is called. It only logs
// failures. The rows of one store are written together.
//
// describe returns ID, Kind and Lanes of the process, and optionally Slots, Running and
// Queue. It is called from another goroutine. Start adds the version, the start time and
// the declared receivers. With each heartbeat, the counts of tally go to the store.
//
// stop deletes the row within a second. Call it after the last run, because a worker is
// alive until then.
func Start(st store.Store, log *slog.Logger, describe func() store.Process, tally *Tally) (stop func()) {
	h := &heartbeat{
		store: st, log: cmp.Or(log, slog.Default()), describe: describe, tally: tally,
		same: store.Process{
			StartedAt: time.Now().UTC().Truncate(time.Microsecond),
			Digest:    digest(st.Info().Registry),
			Version:   buildinfo.Read().Version,
		},
	}
	for _, receiver := range st.Info().Registry.Receivers("") {
		h.same.Receivers = append(h.same.Receivers, receiver.Key)
	}
	w, leave := writers.Join(st, func() *writer { return startWriter(st) })
	w.add(h)
	return sync.OnceFunc(func() {
		ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
		defer cancel()
		if leave() {
			w.stop()
		}
		w.remove(ctx, h)
		h.end(ctx)
	})
}

type heartbeat struct {
	store    store.Store
	log      *slog.Logger
	describe func() store.Process
	tally    *Tally
	same     store.Process // what all rows of the process have
}

// end writes the last counts and deletes the row.
func (h *heartbeat) end(ctx context.Context) {
	process := h.process()
	process.Stopped = true
	if err := h.tally.write(ctx, h.store); err != nil {
		h.log.Debug("the last counts of the process are lost", "error", err)
	}
	if err := h.store.Heartbeat(ctx, process); err != nil {
		h.log.Debug("the row of the stopped process remains until its heartbeat is a day old", "error", err)
	}
}

func (h *heartbeat) process() store.Process {
	process := h.describe()
	process.Version = h.same.Version
	process.StartedAt = h.same.StartedAt
	process.Receivers = h.same.Receivers
	process.Digest = h.same.Digest
	return process
}

// digest identifies the declared receivers with their options, so that operators see which
// processes have another receivers file.
func digest(registry *waybill.Registry) string {
	receivers := slices.DeleteFunc(registry.Receivers(""), func(r *waybill.Receiver) bool {
		return stored.OfOutbox(r.Key)
	})
	slices.SortFunc(receivers, func(a, b *waybill.Receiver) int { return cmp.Compare(a.Key, b.Key) })
	sum := sha256.New()
	for _, receiver := range receivers {
		options := receiver.Options
		options.Flow = nil // the next line has it, without its pointers
		fmt.Fprintf(sum, "%q %q %s\n", receiver.Key, receiver.Event, stored.OptionsText(options))
		if receiver.Flow != nil || receiver.Events != nil {
			fmt.Fprintf(sum, "%q %+v\n", receiver.Events, flow.Declared(receiver))
		}
	}
	return hex.EncodeToString(sum.Sum(nil)[:3])
}
