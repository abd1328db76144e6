package asynq

import (
	"encoding/json"
	"strconv"
	"time"

	"github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq/internal/layout"
)

// encodeMessage returns the command that enqueues a message.
func (b *Backend) encodeMessage(queue string, message waybill.Message) (layout.Command, error) {
	body, err := json.Marshal(message)
	if err != nil {
		return layout.Command{}, err
	}
	_, c, err := layout.Encode(b.client, asynq.NewTask(layout.MessageType, body), taskOptions(queue, message)...)
	if err != nil {
		return layout.Command{}, err
	}
	return b.queue(queue).AsMessage(c), nil
}

// longTimeout is the Timeout of a task in Asynq. The default would cancel a run after 30 minutes.
const longTimeout = 24 * time.Hour

func taskOptions(queue string, message waybill.Message) []asynq.Option {
	return []asynq.Option{
		asynq.Queue(queue),
		// The id has the claim, because a task that Asynq has archived blocks its id.
		asynq.TaskID(taskID(message)),
		asynq.MaxRetry(0),
		asynq.Timeout(longTimeout),
	}
}

func taskID(m waybill.Message) string {
	return strconv.FormatInt(m.DeliveryID, 10) + ":" + m.ClaimedBy + ":" + claimedAt(m)
}

// claimedAt returns the time of a claim, as ids and headers have it.
func claimedAt(m waybill.Message) string { return strconv.FormatInt(m.ClaimedAt.UnixMicro(), 10) }
