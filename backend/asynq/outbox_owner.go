package asynq

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq/internal/layout"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/store"
)

// arrival is a task with a message in its headers. It can be a task of this store, a task of
// another store, or a plain task with copied headers.
type arrival struct {
	message waybill.Message
	id      string
	queue   string // empty if a middleware has replaced the context
	stamp   layout.Stamp
	stamped bool
}

// arrivalOf returns false for a task that has no message, or does not come from a server.
func arrivalOf(ctx context.Context, task *asynq.Task) (a arrival, ok bool) {
	a.message, ok = messageIn(task)
	if !ok {
		return a, false
	}
	a.stamp, a.stamped = layout.StampIn(task.Headers())
	a.queue, _ = asynq.GetQueueName(ctx)
	a.id, _ = asynq.GetTaskID(ctx)
	if writer := task.ResultWriter(); writer != nil {
		a.id = writer.TaskID()
	}
	return a, a.id != ""
}

// handlers has the open Outboxes with a Handler in this process. A Handler cannot see whether it wraps
// another one. The list saves the only Outbox of a queue two queries per task.
var handlers = handlerList{queues: map[*Outbox][]string{}}

type handlerList struct {
	mu     sync.Mutex
	queues map[*Outbox][]string
}

func (h *handlerList) add(o *Outbox, queues []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.queues[o] = append(h.queues[o], queues...)
}

func (h *handlerList) remove(o *Outbox) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.queues, o)
}

// hasOther reports whether an Outbox other than o has a Handler for the queue.
func (h *handlerList) hasOther(o *Outbox, queue string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	for other, queues := range h.queues {
		if other != o && slices.Contains(queues, queue) {
			return true
		}
	}
	return false
}

// owns reports whether this Outbox has to take the task's row. It waits for the database if it
// needs it.
func (o *Outbox) owns(ctx context.Context, a arrival) (bool, error) {
	serves := o.serverOf(a.queue) != nil
	otherServes := handlers.hasOther(o, a.queue)
	switch {
	case a.stamped && (a.stamp.ID != fingerprint(a.id) || (a.queue != "" && a.stamp.Queue != fingerprint(a.queue))):
		return false, nil
	case !serves && otherServes:
		return false, nil
	case a.stamped && serves && !otherServes:
		return true, nil
	}
	for {
		own, err := o.hasRecord(ctx, a)
		if err == nil {
			return own, nil
		}
		if ctx.Err() != nil || o.ended.Load() {
			return false, fmt.Errorf("asynq: look for task %s in the store: %w", a.id, err)
		}
		time.Sleep(loadWait)
	}
}

// hasRecord reports whether the delivery with the message's id is this task.
func (o *Outbox) hasRecord(ctx context.Context, a arrival) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	deliveries, err := o.store.Deliveries(ctx, store.Filter{IDs: []int64{a.message.DeliveryID}})
	if err != nil || len(deliveries) == 0 {
		return false, err
	}
	events, err := o.store.Events(ctx, store.EventFilter{IDs: []int64{deliveries[0].EventID}, NoPayload: true})
	if err != nil || len(events) == 0 {
		return false, err
	}
	if a.stamped {
		return events[0].UID == a.stamp.Event, nil
	}
	r, err := recordedIn(events[0])
	return err == nil && r.ID == a.id && (a.queue == "" || events[0].Name == stored.AsynqOutbox(a.queue)), nil
}

// enqueuedAgain reports whether a client has enqueued the task with the headers, id and queue of
// a recorded task. That is possible once the recorded one has left Redis.
func (o *Outbox) enqueuedAgain(ctx context.Context, a arrival) bool {
	if !a.stamped {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return o.redis.queue(a.queue).IsPlainWithStamp(ctx, a.id, a.stamp)
}

// messageIn returns the message in the headers of a task, if they have one.
func messageIn(task *asynq.Task) (message waybill.Message, ok bool) {
	headers := task.Headers()
	id, errID := strconv.ParseInt(headers[layout.DeliveryHeader], 10, 64)
	at, errAt := strconv.ParseInt(headers[layout.ClaimedAtHeader], 10, 64)
	if errID != nil || errAt != nil {
		return waybill.Message{}, false
	}
	claimedBy := headers[layout.ClaimedByHeader]
	return waybill.Message{DeliveryID: id, ClaimedBy: claimedBy, ClaimedAt: time.UnixMicro(at).UTC()}, true
}

// fingerprint stands for a queue or an id in a stamp.
func fingerprint(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:8])
}
