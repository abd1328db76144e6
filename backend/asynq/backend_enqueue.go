package asynq

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/asynq/internal/layout"
)

// pipelineSize is the number of messages in one request. More would hardly be faster, and
// would block other clients of Redis longer.
const pipelineSize = 100

// Enqueue sends the messages in pipelines. A message that is already pending counts as
// enqueued, because an earlier request may have lost only its answer.
func (b *Backend) Enqueue(ctx context.Context, queue string, messages []waybill.Message) error {
	return inBatches(messages, pipelineSize, func(batch []waybill.Message, result *backend.EnqueueError) {
		encoder := b.queue(queue).NewEncoder()
		b.enqueue(ctx, queue, batch, result, func(message waybill.Message) (layout.Command, error) {
			return encodeMessage(encoder, message)
		})
	})
}

// inBatches sends messages until a batch shows that the queue does not work.
func inBatches(messages []waybill.Message, size int, send func([]waybill.Message, *backend.EnqueueError)) error {
	result := &backend.EnqueueError{}
	for batch := range slices.Chunk(messages, size) {
		if result.Err != nil {
			result.NotSent = append(result.NotSent, batch...)
			continue
		}
		send(batch, result)
	}
	if result.Err == nil && len(result.Rejected) == 0 {
		return nil
	}
	return result
}

// enqueue sends one pipeline and adds failures to result.
func (b *Backend) enqueue(
	ctx context.Context, queue string, messages []waybill.Message, result *backend.EnqueueError,
	encode func(waybill.Message) (layout.Command, error),
) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	encoded := make([]waybill.Message, 0, len(messages))
	commands := make([]layout.Command, 0, len(messages))
	for _, message := range messages {
		c, err := encode(message)
		if err != nil {
			err = fmt.Errorf("encode the message of delivery %d: %w", message.DeliveryID, err)
			result.Rejected = append(result.Rejected, backend.Rejection{Message: message, Err: err})
			continue
		}
		encoded = append(encoded, message)
		commands = append(commands, c)
	}
	for i, sent := range b.queue(queue).Send(ctx, commands) {
		if sent.Err != nil {
			addFailure(result, encoded[i], sent)
		}
	}
}

// addFailure adds a message to result if it is certainly not in Redis. Without an answer, that is unknown.
func addFailure(result *backend.EnqueueError, message waybill.Message, sent layout.Sent) {
	answer, answered := errors.AsType[redis.Error](sent.Err)
	switch {
	case !sent.Written, answered && concernsQueue(answer):
		result.NotSent = append(result.NotSent, message)
	case answered:
		result.Rejected = append(result.Rejected, backend.Rejection{Message: message, Err: sent.Err})
		return
	}
	if result.Err == nil {
		result.Err = sent.Err
	}
}

// scriptPrefix is the text that Redis 6.2 puts before the error of a command in a script.
var scriptPrefix = regexp.MustCompile(`^ERR Error running script \(.*?\): (@user_script: ?\d+: )+-?`)

// concernsQueue reports whether the error would affect every message.
func concernsQueue(answer redis.Error) bool {
	code, _, _ := strings.Cut(scriptPrefix.ReplaceAllString(answer.Error(), ""), " ")
	switch code {
	case "OOM", "READONLY", "LOADING", "MASTERDOWN", "NOREPLICAS", "CLUSTERDOWN", "TRYAGAIN", "MOVED", "ASK",
		"MISCONF", "BUSY", "NOAUTH", "NOPERM", "WRONGPASS", "WRONGTYPE", "NOSCRIPT":
		return true
	}
	return false
}

// encodeMessage returns the command that enqueues a message.
func encodeMessage(encoder *layout.Encoder, message waybill.Message) (layout.Command, error) {
	body, err := json.Marshal(message)
	if err != nil {
		return layout.Command{}, err
	}
	c, err := encoder.Encode(layout.Kind{Type: layout.MessageType, Timeout: longTimeout}, taskID(message), body, nil)
	if err != nil {
		return layout.Command{}, err
	}
	return encoder.AsMessage(c), nil
}

// longTimeout is the Timeout of a task in Asynq. The default would cancel a run after 30 minutes.
const longTimeout = 24 * time.Hour

// taskID includes the claim, because a task that Asynq has archived blocks its id.
func taskID(m waybill.Message) string {
	return strconv.FormatInt(m.DeliveryID, 10) + ":" + m.ClaimedBy + ":" + claimedAt(m)
}

// claimedAt returns the time of a claim, as ids and headers have it.
func claimedAt(m waybill.Message) string { return strconv.FormatInt(m.ClaimedAt.UnixMicro(), 10) }
