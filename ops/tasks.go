package ops

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/stored"
	"github.com/waybill-go/waybill/store"
)

// An Asynq Outbox stores each queue as a receiver with its own lane, and each task as a delivery. Its users know
// neither of these names, so this file translates them to queues, task types and task ids.

// ReceiverName returns what people read for the key of a receiver. That is "queue bulk" for the queue bulk of an
// Asynq Outbox, and otherwise the key.
func ReceiverName(key string) string { return stored.ShownName(key) }

func receiverNames(keys []string) (shown []string) {
	for _, key := range keys {
		shown = append(shown, ReceiverName(key))
	}
	return shown
}

// ReceiverKey returns the key for a name that an operator has typed. For the queue bulk of an Asynq Outbox that
// can be "bulk", "queue bulk" or "queue:bulk", unless a receiver has this key. Any other name stays unchanged.
func ReceiverKey(ctx context.Context, st store.Store, name string) (string, error) {
	if name == "" || stored.OfOutbox(name) {
		return name, nil
	}
	known, err := readDirectory(ctx, st)
	if err != nil || known.laneOf(name) != "" {
		return name, err
	}
	keys := known.receivers()
	counts, err := st.Counts(ctx) // a stopped program reports no receivers
	if err != nil {
		return name, err
	}
	for _, count := range counts {
		keys = append(keys, count.Receiver)
	}
	for _, key := range []string{
		name,
		stored.AsynqOutbox(name),
		stored.AsynqOutbox(strings.TrimPrefix(name, "queue ")),
		stored.AsynqOutbox(strings.TrimPrefix(name, "queue:")),
	} {
		if slices.Contains(keys, key) {
			return key, nil
		}
	}
	return name, nil
}

// isDeletedTask reports whether Asynq's tools or the Inspector have deleted the task. Asynq cannot bring such a
// task back, so a retry takes it only by its id.
func isDeletedTask(d store.Delivery) bool {
	return d.Status == waybill.Cancelled && d.Answer == stored.DeletedAnswer
}

// asynqQueueOf returns the queue of an Asynq Outbox's lane, or "".
func (r *Report) asynqQueueOf(lane string) string {
	for _, key := range r.directory.receivers() {
		if queue := stored.AsynqQueue(key); queue != "" && r.laneOf(key) == lane {
			return queue
		}
	}
	return ""
}

// laneNames names lanes in a sentence.
func (r *Report) laneNames(lanes ...string) string {
	var own, queues []string
	for _, lane := range lanes {
		if queue := r.asynqQueueOf(lane); queue != "" {
			queues = append(queues, "queue "+queue)
		} else {
			own = append(own, lane)
		}
	}
	switch len(own) {
	case 0:
		return names(queues)
	case 1:
		return names(append([]string{"the lane " + own[0]}, queues...))
	}
	return "the lanes " + names(append(own, queues...))
}

// TaskType has the figures of a Receiver for one type of Asynq's tasks.
type TaskType struct {
	Type      string `json:"task_type"`
	Waiting   int64  `json:"waiting"`
	Scheduled int64  `json:"scheduled"`
	Running   int64  `json:"running"`
	Retrying  int64  `json:"retrying"`
	Failed    int64  `json:"failed"`
}

// maxKeyedTasks limits the events that a status reads for the types of one queue with keys.
const maxKeyedTasks = 100_000

// addTaskTypes only warns of an error, because one damaged event must not hide the status.
func (r *Report) addTaskTypes(ctx context.Context) {
	byKey := map[string]*Receiver{}
	var keys, keyed []string
	for _, receiver := range r.Receivers {
		tasks := receiver.Owed() + receiver.Failed
		hasKeys := receiver.flow != nil
		if receiver.AsynqQueue == "" || tasks == 0 || hasKeys && tasks > maxKeyedTasks {
			continue
		}
		byKey[receiver.Key] = receiver
		keys = append(keys, receiver.Key)
		if hasKeys {
			keyed = append(keyed, receiver.Key)
		}
	}
	if len(keys) == 0 {
		return
	}
	counts, err := r.driver.TaskTypes(ctx, keys, keyed)
	if err != nil {
		r.Warnings = append(r.Warnings, "the status has no task types: "+Brief(err.Error()))
		return
	}
	for _, c := range counts {
		receiver := byKey[c.Receiver]
		receiver.TaskTypes = append(receiver.TaskTypes, TaskType{
			Type: c.Type, Waiting: c.Waiting, Scheduled: c.Scheduled, Running: c.Running,
			Retrying: c.Retrying, Failed: c.Failed,
		})
	}
}

// showTasks sets the queue, the type and the id of the deliveries that are Asynq's tasks.
func showTasks(ctx context.Context, st store.Store, deliveries []store.Delivery) error {
	byEvent := map[int64]*store.Delivery{} // the event of a task has one delivery
	var ids []int64
	for i := range deliveries {
		d := &deliveries[i]
		d.AsynqQueue = stored.AsynqQueue(d.Receiver)
		if d.AsynqQueue != "" {
			byEvent[d.EventID] = d
			ids = append(ids, d.EventID)
		}
	}
	for part := range slices.Chunk(ids, batchSize) {
		events, err := st.Events(ctx, store.EventFilter{IDs: part, Limit: -1, NoPayload: true})
		if err != nil {
			return err
		}
		for _, event := range events {
			var task struct{ ID, Type string }
			if json.Unmarshal([]byte(event.Headers[stored.AsynqHeader]), &task) == nil {
				d := byEvent[event.ID]
				d.TaskID, d.TaskType = task.ID, task.Type
			}
		}
	}
	return nil
}
