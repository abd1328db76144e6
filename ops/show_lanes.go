package ops

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/engine/clock"
	"github.com/waybill-go/waybill/sizing"
	"github.com/waybill-go/waybill/store"
)

// measuredAttempts is the largest number of attempts that Measure reads.
const measuredAttempts = 10_000

// Lanes returns the names of the lanes that this program declares, or that a running relay serves.
func Lanes(ctx context.Context, st store.Store) ([]string, error) {
	now, err := readReport(ctx, st)
	if err != nil {
		return nil, err
	}
	now.addLanes()
	return now.leasedLanes(), nil
}

func (r *Report) leasedLanes() (names []string) {
	for _, lane := range r.Lanes {
		if lane.QueueLease > 0 {
			names = append(names, lane.Name)
		}
	}
	return names
}

// Measurement is what package sizing needs to know about a running lane.
type Measurement struct {
	sizing.Running
	Lease time.Duration // of the queue
	// Limits has a line for each receiver with deliveries that wait for order or limits. Counts
	// leaves these out, because they are not enqueued and more workers would not start them.
	Limits string
	// AtLimit reports that the lane has no other backlog.
	AtLimit bool
	// AsynqQueue is set for the lane of an Asynq Outbox.
	AsynqQueue string
}

// Measure measures a running lane. The queue may be nil. If it does not answer, package sizing
// estimates its depth from the rows.
func Measure(ctx context.Context, st store.Store, queue backend.TaskBackend, name string) (running Measurement, err error) {
	now, err := readReport(ctx, st)
	if err != nil {
		return running, err
	}
	counts, err := st.Counts(ctx)
	if err != nil {
		return running, err
	}
	now.addReceivers(counts)
	now.addLanes()
	if known := now.leasedLanes(); !slices.Contains(known, name) {
		return running, UnknownLane(name, known)
	}
	if err := now.readWaits(ctx, st); err != nil {
		return running, err
	}
	lane := now.lane(name)
	running.Lease = lane.lease()
	running.AsynqQueue = lane.AsynqQueue
	running.Slots, _ = now.slots(name)
	running.Counts = slices.DeleteFunc(counts, func(count store.Count) bool {
		return !slices.Contains(lane.Receivers, count.Receiver)
	})
	running.removeLimited(now.Receivers, name)
	if len(lane.Receivers) > 0 { // without any, History would return the attempts of all lanes
		filter := store.HistoryFilter{Receivers: lane.Receivers, Limit: measuredAttempts}
		if running.Attempts, err = st.History(ctx, filter); err != nil {
			return running, err
		}
	}
	if depther, ok := queue.(backend.Depther); ok && lane.AsynqQueue == "" { // an Outbox has its own Redis
		asking, cancel := context.WithTimeout(ctx, queueTimeout)
		defer cancel()
		if depth, err := depther.Depth(asking, st.Info().Queue(name)); err == nil {
			running.Depth = depth
		}
	}
	running.Now, err = st.Now(ctx)
	return running, err
}

func (m *Measurement) removeLimited(receivers []*Receiver, lane string) {
	var lines []string
	others := false
	for _, receiver := range receivers {
		if receiver.Lane != lane {
			continue
		}
		others = others || receiver.Ready > 0 && !receiver.isLimited()
		text := receiver.withoutSlots()
		if text == "" {
			continue
		}
		lines = append(lines, fmt.Sprintf("%s: %s; more workers do not help", receiver.Name, text))
		for i := range m.Counts {
			if count := &m.Counts[i]; count.Receiver == receiver.Key && count.Status == waybill.Pending {
				count.Rows -= receiver.blocked + receiver.Waits.Limited
				if count.Rows == count.Later {
					count.Oldest = time.Time{}
				}
			}
		}
	}
	m.Limits = strings.Join(lines, "\n")
	m.AtLimit = len(lines) > 0 && !others
}

// DueTimes returns the due times of the newest deliveries of a lane, oldest first.
func DueTimes(ctx context.Context, st store.Store, lane string, limit int) ([]time.Time, error) {
	var times []time.Time
	for _, receiver := range st.Info().Registry.Receivers(lane) {
		deliveries, err := st.Deliveries(ctx, store.Filter{Receiver: receiver.Key, Limit: limit})
		if err != nil {
			return nil, err
		}
		for _, delivery := range deliveries {
			times = append(times, delivery.DueAt)
		}
	}
	slices.SortFunc(times, time.Time.Compare)
	return times[max(0, len(times)-limit):], nil
}

// Slots says what holds the slots of the running workers, and what waits for one.
type Slots struct {
	At        time.Time       `json:"at"`
	Slots     int             `json:"slots"`
	Busy      int             `json:"busy"`
	Receivers []ReceiverSlots `json:"receivers"` // most slots first
	Runs      []Run           `json:"runs"`      // longest first
}

// ReceiverSlots is how many slots a receiver holds, and how many deliveries wait for one.
type ReceiverSlots struct {
	Receiver     string    `json:"receiver"`
	Running      int       `json:"running"`
	RunningSince time.Time `json:"running_since,omitzero"` // its longest run
	Waiting      int64     `json:"waiting"`                // due deliveries
	WaitingSince time.Time `json:"waiting_since,omitzero"`
	// Pause is why they wait for no slot. Paused receivers are in the list only if they hold
	// one.
	Pause *store.Pause `json:"pause,omitempty"`
	// Limited says why deliveries wait for no slot: for order, a limit or a failed delivery.
	Limited string `json:"limited,omitempty"`
}

// Run is a delivery that a worker runs.
type Run struct {
	store.Delivery
	// Lost means that the worker has ended, so the run holds no slot. The delivery runs again
	// after its lease.
	Lost bool `json:"lost,omitempty"`
}

// Running returns what the workers run now.
func Running(ctx context.Context, st store.Store) (*Slots, error) {
	now, err := readReport(ctx, st)
	if err != nil {
		return nil, err
	}
	running, err := st.Deliveries(ctx, store.Filter{Status: waybill.Running, Limit: -1})
	if err != nil {
		return nil, err
	}
	counts, err := st.Counts(ctx)
	if err != nil {
		return nil, err
	}
	now.addReceivers(counts)
	if err := now.readWaits(ctx, st); err != nil {
		return nil, err
	}
	if err := showTasks(ctx, st, running); err != nil {
		return nil, err
	}
	slots := &Slots{At: now.At, Receivers: []ReceiverSlots{}, Runs: []Run{}}
	slots.Slots, _ = now.slots("")
	for _, delivery := range running {
		slots.Runs = append(slots.Runs, Run{Delivery: delivery, Lost: !now.alive(delivery.ClaimedBy)})
	}
	slices.SortStableFunc(slots.Runs, func(a, b Run) int { return a.TakenAt.Compare(b.TakenAt) })
	for _, receiver := range now.Receivers {
		if receiver.Running+receiver.due == 0 {
			continue
		}
		held := ReceiverSlots{Receiver: receiver.Key, Pause: now.pauseOf(receiver.Key), Limited: receiver.withoutSlots()}
		if receiver.due > 0 {
			held.Waiting, held.WaitingSince = receiver.due, cmp.Or(receiver.waits, receiver.Oldest)
		}
		for _, run := range slots.Runs {
			if run.Receiver == receiver.Key && !run.Lost {
				held.Running++
				held.RunningSince = clock.EarliestSet(held.RunningSince, run.TakenAt)
			}
		}
		if held.Running > 0 || held.Waiting > 0 && held.Pause == nil {
			slots.Busy += held.Running
			slots.Receivers = append(slots.Receivers, held)
		}
	}
	slots.Busy = min(slots.Busy, slots.Slots) // some runs have ended, and their outcome is not written yet
	slices.SortStableFunc(slots.Receivers, func(a, b ReceiverSlots) int {
		return cmp.Or(cmp.Compare(b.Running, a.Running), cmp.Compare(b.Waiting, a.Waiting))
	})
	return slots, nil
}
