package deputy

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/feature"
	"github.com/waybill-go/waybill/internal/feature/plug"
	"github.com/waybill-go/waybill/internal/text/quiet"
	"github.com/waybill-go/waybill/store"
)

const (
	lookoutPoll = time.Second - 10*time.Millisecond // pgx checks a connection that was idle for a whole second
	standbyPoll = 2500 * time.Millisecond
	pollGap     = 10 * time.Millisecond // the shortest time between two polls
	// notifyGap matches the limit for Fire, because a notification takes a lock of the whole server.
	notifyGap = 50 * time.Millisecond
	// noNotifications is the wait before listening again behind a pooler.
	noNotifications = 10 * time.Minute
)

// work runs the services of some lanes, and polls for them as a relay would.
type work struct {
	store     store.Store
	log       *slog.Logger
	isLookout map[string]bool // by lane
	services  map[string]feature.Services
	stop      func()

	notified  clock.Signal
	expecting atomic.Pointer[time.Time] // since when more placeholders may arrive without a notification
}

func startWork(ctx context.Context, st store.Store, log *slog.Logger, lanes map[string]bool) *work {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	w := &work{store: st, log: quiet.Logger(log), isLookout: lanes, services: map[string]feature.Services{}, notified: clock.NewSignal()}
	w.expecting.Store(new(time.Time))
	var stops []func()
	for _, lane := range slices.Sorted(maps.Keys(lanes)) { // the first one runs the store's services, and describes them
		planned := clock.NewSignal()
		services := feature.NewServices(plug.Relay{Store: st, Lane: lane, Log: log, Claim: planned, IsDeputy: true})
		services.Start(ctx)
		w.services[lane], stops = services, append(stops, services.Run(ctx, st))
		running.Go(func() { w.tellRelays(ctx, lane, planned) })
		if lanes[lane] {
			running.Go(func() { w.listen(ctx, lane, services) })
		}
	}
	running.Go(func() { w.poll(ctx) })
	w.stop = func() {
		cancel()
		running.Wait()
		for _, stop := range stops {
			stop()
		}
	}
	return w
}

// poll keeps looking after a notification, with growing gaps, because stores leave out those that follow it closely.
func (w *work) poll(ctx context.Context) {
	every := standbyPoll
	if slices.Contains(slices.Collect(maps.Values(w.isLookout)), true) {
		every = lookoutPoll
	}
	for {
		lanes, found, err := w.store.Poll(ctx, slices.Sorted(maps.Keys(w.services)))
		if err != nil && ctx.Err() == nil {
			w.log.Warn("could not look for events that need keys or targets, trying again", "error", err)
			clock.Sleep(ctx, every)
		}
		for name, lane := range lanes {
			w.services[name].Notice(lane, found)
		}
		wait := every
		if since := time.Since(*w.expecting.Load()); since < store.NotifiedFor {
			wait = min(since, store.NotifiedFor-since)
		}
		if !clock.Sleep(ctx, pollGap) || !w.notified.Wait(ctx, wait-pollGap) {
			return
		}
	}
}

func (w *work) listen(ctx context.Context, lane string, services feature.Services) {
	var isUnplanned atomic.Bool
	request := store.ListenRequest{
		Lane: lane, Notify: func() {},
		Unplanned: func() {
			services.Unplanned()
			isUnplanned.Store(true)
		},
		Heard: func(isLone bool) {
			if isUnplanned.Swap(false) || services.PollWhenNotified() {
				if !isLone {
					w.expecting.Store(new(time.Now()))
				}
				w.notified.Send()
			}
		},
	}
	if stop := w.store.WakeOnOwnWork(lane, func(bool) { w.notified.Send() }); stop != nil {
		defer stop()
	}
	for ctx.Err() == nil { // the polls find everything in the meantime, and report an outage
		if errors.Is(w.store.Listen(ctx, request), store.ErrNoNotifications) {
			clock.Sleep(ctx, noNotifications)
		}
		clock.Sleep(ctx, lookEvery)
	}
}

// tellRelays passes on that deliveries have been planned. Where the database has no notifications, relays watch for new rows.
func (w *work) tellRelays(ctx context.Context, lane string, planned clock.Signal) {
	for w.store.NotifiesAll() {
		select {
		case <-ctx.Done():
			return
		case <-planned:
			_ = w.store.Tables().WriteAndNotify(ctx, lane) // they poll anyway
			clock.Sleep(ctx, notifyGap)
		}
	}
}
