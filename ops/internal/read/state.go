package read

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/batches"
	"github.com/waybill-go/waybill/internal/feature/failure"
	"github.com/waybill-go/waybill/internal/feature/heartbeat"
	"github.com/waybill-go/waybill/internal/feature/incoming"
	"github.com/waybill-go/waybill/internal/feature/schedule"
	"github.com/waybill-go/waybill/internal/feature/subscription"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/storage/ready"
	"github.com/waybill-go/waybill/internal/taskrows"
	"github.com/waybill-go/waybill/ops/internal/phrase"
	"github.com/waybill-go/waybill/store"
)

// QueueTimeout limits the time of the requests to all queues.
const QueueTimeout = 2 * time.Second

// State has everything that the status shows or judges.
type State struct {
	Backlog
	Database       port.Diagnosis
	Own            store.QueueState // what the database keeps refusing to this process, which may have no heartbeat
	Incoming       incoming.State
	Schedules      []Schedule      // by name
	ScheduleTable  string          // as an operator writes it in SQL
	OverdueBatches []batches.Batch // have waited for nothing for BatchOverdueAfter, oldest first
	Queues         map[string]Queue
	Differences    map[string]string // by process: how its receivers differ from the usual ones
	Misses         map[string]*Misses
	Unreceived     []failure.Unreceived
}

// Queue is the answer of a lane's queue.
type Queue struct {
	Depth *backend.Depth // nil if the queue was not asked
	Error string
}

// StateOf reads a State. The queue may be nil.
func StateOf(ctx context.Context, st store.Store, queue backend.TaskBackend) (*State, error) {
	backlog, err := BacklogOf(ctx, st, Quick)
	if err != nil {
		return nil, err
	}
	s := &State{Backlog: *backlog, Differences: backlog.differences(), ScheduleTable: schedule.TableOf(st).Name()}
	for _, step := range []func(context.Context, store.Store) error{
		s.readDatabase, s.readTaskTypes, s.readDetails, s.readFiredAhead, s.readUsualHours, s.readChangedLimits,
		s.readFreedKeys, s.readMisses, s.readKeyless, s.readUnreceived,
	} {
		if err := step(ctx, st); err != nil {
			return nil, err
		}
	}
	s.Queues = askQueues(ctx, st.Info(), queue, s.Lanes)
	return s, nil
}

func (s *State) readDatabase(ctx context.Context, st store.Store) (err error) {
	if err := s.readServer(ctx, st); err != nil {
		return err
	}
	s.Incoming, err = incoming.TableOf(st).State(ctx)
	if err := s.unlessDenied(err); err != nil {
		return err
	}
	if err := subscription.TableOf(st).CountPlaceholders(ctx, s.Subscriptions); err != nil {
		return err
	}
	s.OverdueBatches, err = batches.TableOf(st).Overdue(ctx, s.At.Add(-BatchOverdueAfter))
	if err := s.unlessDenied(err); err != nil {
		return err
	}
	s.Schedules, err = Schedules(ctx, st, &s.Overview)
	return err
}

func (s *State) readServer(ctx context.Context, st store.Store) (err error) {
	p := port.Of(st)
	s.Own.Refused, s.Own.ConnectionLimit = p.Refusals().Current(), p.Refusals().ConnectionLimit()
	if s.Own.Refused != "" {
		s.Own.MissingGrants = p.MissingGrants(ctx, ready.Relay|ready.Worker)
	}
	if diagnoser, ok := p.Driver.(port.Diagnoser); ok {
		s.Database, err = diagnoser.Diagnose(ctx)
		s.Warnings = append(s.Warnings, s.Database.Warnings...)
		if err != nil || !p.IsWrapped() {
			return err
		}
	}
	s.Database.Database, err = st.Database(ctx)
	return err
}

// BatchOverdueAfter allows for a relay that cron starts each minute.
const BatchOverdueAfter = 2 * time.Minute

// maxKeyedTasks limits the events that a status reads for the types of one queue with keys.
const maxKeyedTasks = 100_000

// readTaskTypes only warns of an error, because one damaged event must not hide the status.
func (s *State) readTaskTypes(ctx context.Context, st store.Store) error {
	var keys, keyed []string
	for _, r := range s.Receivers {
		tasks := r.Owed() + r.Failed
		hasKeys := r.Flow != nil
		if stored.AsynqQueue(r.Key) == "" || tasks == 0 || (hasKeys && tasks > maxKeyedTasks) {
			continue
		}
		keys = append(keys, r.Key)
		if hasKeys {
			keyed = append(keyed, r.Key)
		}
	}
	if len(keys) == 0 {
		return nil
	}
	counts, err := taskrows.CountTypes(ctx, port.Of(st).Tables(), keys, keyed)
	if err != nil {
		s.Warnings = append(s.Warnings, "the status has no task types: "+phrase.Brief(err.Error()))
		return nil
	}
	for _, count := range counts {
		r := s.Receiver(count.Receiver)
		r.TaskTypes = append(r.TaskTypes, count)
	}
	return nil
}

// readKeyless finds the key functions that return no key. An empty key can be right for some events, and a worker has
// seen only those since its start. So one key among the receiver's newest deliveries shows that the function works.
func (s *State) readKeyless(ctx context.Context, st store.Store) error {
	for _, r := range s.Receivers {
		keyless := 0
		for _, reported := range s.Reports {
			keyless += reported.Keyless[r.Key]
		}
		if keyless < heartbeat.ManyKeyless {
			continue
		}
		rows, err := st.Deliveries(ctx, store.Filter{Receiver: r.Key, Limit: PageSize})
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(rows, func(row store.Delivery) bool { return row.Target != "" }) {
			r.Keyless = keyless
		}
	}
	return nil
}

func (s *State) readUnreceived(ctx context.Context, st store.Store) (err error) {
	if slices.ContainsFunc(s.Receivers, func(r *Receiver) bool { return r.Failed > 0 }) {
		s.Unreceived, err = failure.FindUnreceived(ctx, st)
	}
	return err
}

// usualDeliveries is how many deliveries an hour must usually have, so that an hour without any is a problem.
const usualDeliveries = 10

// readUsualHours finds the receivers that got nothing in the last hour, although they were busy in the same hour of
// the last three days and a week ago. So a weekend or a night is not unusual.
func (s *State) readUsualHours(ctx context.Context, st store.Store) error {
	quiet := Where(s.Receivers, func(r *Receiver) bool {
		lastHour := s.Outcomes(r, TallySpan)
		return r.Declared && r.Owed() == 0 && len(r.Tallies) > 0 && Attempts(lastHour)+lastHour.Owed == 0
	})
	for _, days := range []int{1, 2, 3, 7} {
		if len(quiet) == 0 {
			return nil
		}
		usual, err := st.TallyHour(ctx, s.At.Add(-time.Hour).AddDate(0, 0, -days))
		if err != nil {
			return err
		}
		quiet = Where(quiet, func(r *Receiver) bool {
			return slices.ContainsFunc(usual, func(sum store.Tally) bool {
				return sum.Receiver == r.Key && sum.Succeeded+sum.Failed >= usualDeliveries
			})
		})
	}
	for _, r := range quiet {
		r.UnusuallyQuiet = true
	}
	return nil
}

// StaleSpan is the time in which stale messages count.
const StaleSpan = 2 * RateSpan

// readChangedLimits finds the receivers with stale messages whose rules may have changed. A change releases
// the queued deliveries, so workers then get stale messages although the lease is long enough.
func (s *State) readChangedLimits(ctx context.Context, st store.Store) error {
	for _, lane := range s.Lanes {
		receivers := s.ReceiversOf(lane.Name)
		if !slices.ContainsFunc(receivers, func(r *Receiver) bool { return s.Outcomes(r, StaleSpan).Expired > 0 }) {
			continue
		}
		begin := s.At.Add(-StaleSpan - lane.QueueLease)
		limited, err := s.changedSince(ctx, st, begin, func(a action) bool { return a.Action == "limit" })
		if err != nil {
			return err
		}
		// A new relay writes the declared rules.
		hasNewRelay := slices.ContainsFunc(s.RelaysOfLane(lane.Name), func(p store.Process) bool {
			return p.StartedAt.After(begin)
		})
		for _, r := range receivers {
			r.RulesChanged = slices.Contains(limited, r.Key) || (hasNewRelay && r.Flow != nil && HasRules(r.Flow))
		}
	}
	return nil
}

// readFreedKeys finds the growing backlogs for which an operator may just have freed a blocked or paused key. Their
// rates are still those of the time before.
func (s *State) readFreedKeys(ctx context.Context, st store.Store) error {
	growing := Where(s.Receivers, func(r *Receiver) bool { return r.Grows && r.IsLimited() })
	if len(growing) == 0 {
		return nil
	}
	freed, err := s.changedSince(ctx, st, s.At.Add(-time.Minute), func(a action) bool {
		return a.Action == "retry" || a.Action == "resume" || a.Filter.Status == "failed"
	})
	for _, r := range growing {
		r.JustFreed = slices.Contains(freed, r.Key) || slices.Contains(freed, "")
	}
	return err
}

// action is a part of the record of an operator's action.
type action struct {
	Action string
	Filter struct{ Receiver, Status string }
}

// changedSince returns the receivers of the actions that match, and "" for an action that names none. The records also
// have the resets of limits, which leave no setting.
func (s *State) changedSince(
	ctx context.Context, st store.Store, begin time.Time, matches func(action) bool,
) (keys []string, err error) {
	after, err := IDBefore(ctx, st, begin)
	if err != nil {
		return nil, err
	}
	events, err := st.Events(ctx, store.EventFilter{Name: ActionEvent, After: after, Limit: -1})
	for _, event := range events {
		var record action
		if json.Unmarshal(event.Payload, &record) == nil && matches(record) {
			keys = append(keys, s.Renames.Keys(record.Filter.Receiver)...)
		}
	}
	return keys, err
}

// askQueues asks the queues of all lanes in parallel.
func askQueues(ctx context.Context, info store.Info, queue backend.TaskBackend, lanes []*Lane) map[string]Queue {
	depther, ok := queue.(backend.Depther)
	if !ok {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, QueueTimeout)
	defer cancel()
	answers := make([]Queue, len(lanes))
	var asking sync.WaitGroup
	for i, lane := range lanes {
		if options := info.Registry.Lanes()[lane.Name]; options.InRelay || options.External || lane.AsynqQueue != "" {
			continue
		}
		asking.Go(func() {
			if depth, err := depther.Depth(ctx, info.Queue(lane.Name)); err != nil {
				answers[i].Error = err.Error()
			} else {
				answers[i].Depth = &depth
			}
		})
	}
	asking.Wait()
	byLane := map[string]Queue{}
	for i, lane := range lanes {
		byLane[lane.Name] = answers[i]
	}
	return byLane
}
