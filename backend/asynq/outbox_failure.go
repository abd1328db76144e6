package asynq

import (
	"fmt"
	"strings"

	"github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
)

// FailedTask returns the task that an [OutboxOptions.OnFailure] event is about. Only ID, Queue, Type, Payload, State,
// Retried and LastErr are set. If the payload is JSON, its leading and trailing white space is removed.
func FailedTask(failure waybill.Failure) (*asynq.TaskInfo, error) {
	if failure.TaskID == "" {
		return nil, fmt.Errorf("asynq: the failure of delivery %d to %s has no recorded task",
			failure.DeliveryID, failure.Receiver)
	}
	payload, err := stored.DecodeBytes(failure.EventPayload, failure.TaskEncoding)
	if err != nil {
		return nil, fmt.Errorf("asynq: read the failed task %s: %w", failure.TaskID, err)
	}
	return &asynq.TaskInfo{
		ID: failure.TaskID, Queue: failure.AsynqQueue, Type: failure.TaskType, Payload: payload,
		State: asynq.TaskStateArchived, Retried: max(0, failure.Attempts-1), LastErr: failure.Error,
	}, nil
}

// checkOnFailure runs before a queue is declared, because a registry keeps its errors. A queue cannot be part of a
// circle, because no failure event may have the name of its tasks.
func checkOnFailure(reg *waybill.Registry, queues []string, event string) error {
	const name = stored.OwnPrefix + "probe"
	probe := waybill.NewRegistry("probe")
	probe.Add(waybill.Receiver{Key: name, Event: name, Run: needsHandler, Options: waybill.Options{OnFailure: event}})
	if err := probe.Err(); err != nil {
		return fmt.Errorf("asynq: %s", strings.TrimPrefix(err.Error(), `receiver "`+name+`": `))
	}
	for _, queue := range queues {
		if declared := reg.Receiver(stored.AsynqOutbox(queue)); declared != nil && event != "" && event != declared.OnFailure {
			return fmt.Errorf("asynq: another Outbox of this store has the OnFailure %q for queue %q: give both the same",
				declared.OnFailure, queue)
		}
	}
	return nil
}
