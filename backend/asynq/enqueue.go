package asynq

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
)

// pipelineSize is the number of messages in one request. More would hardly be faster, and
// would block other clients of Redis longer.
const pipelineSize = 100

// Enqueue sends the messages in pipelines. A message that is already pending counts as
// enqueued, because an earlier request may have lost only its answer.
func (b *Backend) Enqueue(ctx context.Context, queue string, messages []waybill.Message) error {
	return inBatches(messages, pipelineSize, func(batch []waybill.Message, result *backend.EnqueueError) {
		b.enqueue(ctx, queue, batch, result, func(message waybill.Message) (command, error) {
			c, err := encodeMessage(b.redis, queue, message)
			return c.unlessPending(queue), err
		}, notification(queue))
	})
}

// unlessPendingScript wraps Asynq's script, which refuses a known id in any state. A task that is
// not pending is replaced, because it may never reach a worker.
const unlessPendingScript = `
local answer = enqueue()
if answer == 1 or redis.call("LPOS", KEYS[2], ARGV[2], "RANK", -1) then
	return answer
end
redis.call("DEL", KEYS[1])
redis.call("LREM", KEYS[3], 0, ARGV[2])
redis.call("ZREM", KEYS[4], ARGV[2])
redis.call("ZREM", KEYS[5], ARGV[2])
return enqueue()`

func (c command) unlessPending(queue string) command {
	c.wrapper = unlessPendingScript
	c.keys = append(c.keys, key(queue, "active"), key(queue, "lease"), key(queue, "archived"))
	return c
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

// enqueue sends one pipeline and adds failures to result. The commands of after follow the
// messages, and their answers do not matter.
func (b *Backend) enqueue(
	ctx context.Context, queue string, messages []waybill.Message, result *backend.EnqueueError, encode func(waybill.Message) (command, error),
	after ...command,
) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	pipe := b.redis.Pipeline()
	pipe.SAdd(ctx, queuesKey, queue) // only for Asynq's tools, so its answer does not matter
	var requests []request
	var hash string // all messages have the same script
	for _, message := range messages {
		c, err := encode(message)
		if err != nil {
			err = fmt.Errorf("encode the message of delivery %d: %w", message.DeliveryID, err)
			result.Rejected = append(result.Rejected, backend.Rejection{Message: message, Err: err})
			continue
		}
		r := request{message: message, body: &body{data: c.args[0].([]byte)}}
		c.args[0] = r.body
		if len(requests) == 0 { // includes the source, because a restarted Redis lacks the script
			r.reply, hash = pipe.Eval(ctx, c.script(), c.keys, c.args...), redis.NewScript(c.script()).Hash()
		} else {
			r.reply = pipe.EvalSha(ctx, hash, c.keys, c.args...)
		}
		requests = append(requests, r)
	}
	if len(requests) == 0 {
		return
	}
	for _, c := range after {
		pipe.Eval(ctx, c.source, c.keys, c.args...)
	}
	_, pipelineErr := pipe.Exec(ctx)
	for _, r := range requests {
		r.record(pipelineErr, result)
	}
}

// request is one message in a pipeline.
type request struct {
	message waybill.Message
	body    *body
	reply   *redis.Cmd
}

// body records whether it was ever written to a connection. The last error is not enough,
// because the client retries: "connection refused" can follow a lost answer.
type body struct {
	data    []byte
	written bool
}

// MarshalBinary is called when the client writes the command.
func (b *body) MarshalBinary() ([]byte, error) {
	b.written = true
	return b.data, nil
}

// record adds the message to result if it is certainly not in Redis.
func (r request) record(pipelineErr error, result *backend.EnqueueError) {
	n, err := r.reply.Int64()
	if err == nil && (n == 0 || n == 1) {
		return
	}
	if r.reply.Err() == nil { // the client sets no error for a command if the login failed
		err = pipelineErr
		if err == nil {
			err = fmt.Errorf("unexpected answer %v", r.reply.Val())
		}
	}
	var answer redis.Error
	answered := errors.As(err, &answer)
	switch {
	case !r.body.written, answered && concernsQueue(answer):
		result.NotSent = append(result.NotSent, r.message)
	case answered:
		result.Rejected = append(result.Rejected, backend.Rejection{Message: r.message, Err: err})
		return
	}
	if result.Err == nil {
		result.Err = err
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
