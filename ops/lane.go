package ops

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/engine/ability"
	"github.com/waybill-go/waybill/internal/planner/coverage"
	"github.com/waybill-go/waybill/internal/status/figures"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/sizing"
	"github.com/waybill-go/waybill/store"
)

// measuredAttempts is the largest number of attempts that Measure reads.
const measuredAttempts = 10_000

// surveyedIDs is how many rows of the history it adds up at most.
const surveyedIDs = 300_000

func leasedLanes(now *read.Overview) (names []string) {
	for _, lane := range now.Lanes {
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
	// NoWindow reports that a running relay of the lane has no window.
	NoWindow bool
	// Workers is the number of the lane's workers, and Receivers the most that one of them runs in all its lanes.
	Workers, Receivers int
	// Limited is the receiver with most of the lane's work, if its Limit decides the speed. Its Due deliveries
	// include those that wait for the limit.
	Limited struct {
		Receiver string
		Limit    waybill.Limit
		Due      int
	}

	withBooks
}

type withBooks = coverage.Attached

// Measure measures a running lane. The queue may be nil. If it does not answer, package sizing
// estimates its depth from the rows.
func Measure(ctx context.Context, st store.Store, queue backend.TaskBackend, name string) (running Measurement, err error) {
	now, err := read.BacklogOf(ctx, st, read.Exact)
	if err != nil {
		return running, err
	}
	if known := leasedLanes(&now.Overview); !slices.Contains(known, name) {
		return running, typed(read.UnknownLane(name, known))
	}
	return measureLane(ctx, st, queue, now, name, surveyedIDs)
}

// MeasureLanes is Measure for all lanes that are in use, or for the only one, but it counts the deliveries just once.
func MeasureLanes(ctx context.Context, st store.Store, queue backend.TaskBackend) (map[string]Measurement, error) {
	now, err := read.BacklogOf(ctx, st, read.Exact)
	if err != nil {
		return nil, err
	}
	all := map[string]Measurement{}
	for _, name := range leasedLanes(&now.Overview) {
		lane := now.Lane(name)
		if len(now.ReceiversOf(name))+lane.Relays+lane.Workers == 0 && lane.Pause == nil && len(now.Lanes) > 1 {
			continue
		}
		if all[name], err = measureLane(ctx, st, queue, now, name, surveyedIDs/int64(len(now.Lanes))); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// measureLane looks through at most mostIDs rows for the runs before the newest attempts.
func measureLane(
	ctx context.Context, st store.Store, queue backend.TaskBackend, now *read.Backlog, name string, mostIDs int64,
) (running Measurement, err error) {
	lane, receivers := now.Lane(name), now.ReceiversOf(name)
	keys := read.KeysOf(receivers)
	running.Lease = lane.QueueLease
	running.AsynqQueue = lane.AsynqQueue
	running.Slots, _ = now.Slots(name)
	running.Counts = read.Where(now.Counts, func(count store.Count) bool { return slices.Contains(keys, count.Receiver) })
	running.removeLimited(receivers)
	running.findLimited(receivers)
	running.findShortOfConnections(now, receivers)
	running.Arrivals = now.SteadyArrivals(read.Where(receivers, func(r *read.Receiver) bool {
		return running.plansFor(r) && !r.TakesMany() // more events only make its calls larger
	}))
	running.Workers, running.Receivers = lane.Workers, len(receivers)
	for _, process := range now.Processes {
		if slices.Contains(process.Lanes, name) {
			running.NoWindow = running.NoWindow || now.Reports[process.ID].NoWindow
			if process.Kind == "worker" {
				running.SlotsSince = clock.Latest(running.SlotsSince, process.StartedAt)
				running.Receivers = max(running.Receivers, len(read.Where(process.Receivers, func(key string) bool {
					return slices.Contains(process.Lanes, now.LaneOf(key)) && now.Renames.Current(key) == key
				})))
			}
		}
	}
	enqueued, err := figures.TableOf(st).QueuedSince(ctx)
	if err != nil {
		return running, err
	}
	for i, count := range running.Counts {
		if count.Status == waybill.Queued {
			running.Counts[i].Oldest = enqueued[count.Receiver] // the store's includes the wait in the database
		}
	}
	if err := running.readHistory(ctx, st, now, name, mostIDs); err != nil {
		return running, err
	}
	running.countCalls(receivers)
	if depther := ability.Declared[backend.Depther](queue); depther != nil && lane.AsynqQueue == "" { // an Outbox has its own Redis
		asking, cancel := context.WithTimeout(ctx, read.QueueTimeout)
		defer cancel()
		if depth, err := depther.Depth(asking, st.Info().Queue(name)); err == nil {
			running.Depth = depth
		}
	}
	running.Now, err = st.Now(ctx)
	return running, err
}

// readHistory reads the newest attempts, and adds up the rest of the week unless the history is too large.
func (m *Measurement) readHistory(ctx context.Context, st store.Store, now *read.Backlog, lane string, mostIDs int64) error {
	const sums = 2000
	week, err := coverage.Open(ctx, st, now, lane, time.Time{}, sums)
	keys := read.KeysOf(now.ReceiversOf(lane))
	if err != nil || len(keys) == 0 { // without any, History would return the attempts of all lanes
		return err
	}
	if m.Attempts, err = st.History(ctx, store.HistoryFilter{Receivers: keys, Limit: measuredAttempts}); err != nil {
		return err
	}
	if len(m.Attempts) < measuredAttempts && len(keys) == len(week.Names) {
		week.Enter(m.Attempts)
		week.Balance()
	} else {
		week, err = coverage.Shared(ctx, fmt.Sprint(mostIDs, " ", lane), func() (*coverage.Books, error) {
			err := week.SurveyIfSmall(ctx, mostIDs)
			week.Balance()
			return week, err
		})
	}
	m.withBooks = coverage.Attach(week)
	return err
}

// countCalls replaces the deliveries of waybill.OnMany receivers with their calls, because those are what needs a slot.
func (m *Measurement) countCalls(receivers []*read.Receiver) {
	for _, r := range read.Where(receivers, (*read.Receiver).TakesMany) {
		m.Attempts = slices.DeleteFunc(m.Attempts, func(a store.Attempt) bool { return a.Receiver == r.Key && a.TakenAt.IsZero() })
		for i := range m.Counts {
			if count := &m.Counts[i]; count.Receiver == r.Key && count.Status == waybill.Pending {
				count.Rows = count.Later + r.RunsFor(count.Rows-count.Later)
			}
		}
	}
}

// plansFor reports whether a forecast includes a receiver's deliveries. It leaves out those that slots can't speed up.
func (m *Measurement) plansFor(r *read.Receiver) bool {
	if m.Limited.Receiver != "" {
		return r.Key == m.Limited.Receiver
	}
	return r.WithoutSlots() == ""
}

func (m *Measurement) removeLimited(receivers []*read.Receiver) {
	var lines []string
	others := false
	for _, receiver := range receivers {
		others = others || (receiver.Ready > 0 && !receiver.IsLimited())
		text := receiver.WithoutSlots()
		if text == "" {
			continue
		}
		lines = append(lines, fmt.Sprintf("%s: %s; more workers do not help", receiver.Name, text))
		for i := range m.Counts {
			if count := &m.Counts[i]; count.Receiver == receiver.Key && count.Status == waybill.Pending {
				count.Rows -= receiver.Waits.Held + receiver.Waits.Limited
				if count.Rows == count.Later {
					count.Oldest = time.Time{}
				}
			}
		}
	}
	m.Limits = strings.Join(lines, "\n")
	m.AtLimit = len(lines) > 0 && !others
}

func (m *Measurement) findShortOfConnections(now *read.Backlog, receivers []*read.Receiver) {
	for _, r := range receivers {
		if r.Owed() > 0 && now.IsShortOfConnections(r.Key) {
			line := r.Name + ": runs are waiting for connections, so more slots won't help until you raise MaxConns or " +
				"--max-conns, or the server's limit if you haven't set those"
			m.Limits, m.AtLimit = strings.TrimSpace(m.Limits+"\n"+line), true
		}
	}
}

func (m *Measurement) findLimited(receivers []*read.Receiver) {
	work := func(r *read.Receiver) float64 {
		if r.TakesMany() {
			return float64(r.RunsFor(r.Due - r.Waits.Held + int64(r.DonePerMinute)))
		}
		return float64(r.Due-r.Waits.Held) + r.DonePerMinute
	}
	all := 0.0
	for _, r := range receivers {
		all += work(r)
	}
	for _, r := range receivers {
		if r.Flow == nil || r.Flow.Rules.Limit.None() {
			continue
		}
		rules := r.Flow.Rules
		waitsForKeys := r.IsLimited() && r.Flow.Wait.Reason == "" && (rules.Ordered || !rules.PerKey.None())
		if !waitsForKeys && (len(receivers) == 1 || work(r) > 0.9*all || (r.IsLimited() && work(r) > all/2)) {
			m.Limited.Receiver, m.Limited.Due = r.Key, int(r.RunsFor(r.Due-r.Waits.Held))
			m.Limited.Limit = waybill.Limit{Concurrency: rules.Limit.Concurrency, Rate: rules.Limit.Rate, Per: time.Second}
		}
	}
}

// DueTimes returns the due times of the newest deliveries of a lane, oldest first.
func DueTimes(ctx context.Context, st store.Store, lane string, limit int) ([]time.Time, error) {
	if err := read.CheckLimit(limit); err != nil {
		return nil, typed(err)
	}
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
