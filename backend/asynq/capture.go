package asynq

import (
	"context"
	"encoding/json"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill"
)

// Asynq's client needs one round trip for each task, and a relay sends hundreds at once.
// So the client gets a connection that only records its commands. Enqueue sends them in
// one pipeline. Keys, encoding and script are still Asynq's own.

// taskType is the type of all tasks with a message.
const taskType = "waybill:deliver"

// queuesKey is the set of queues that Asynq's tools list.
const queuesKey = "asynq:queues"

// command is one call of Asynq's enqueue script.
type command struct {
	source  string
	keys    []string
	args    []any
	wrapper string // calls the source as the function enqueue
}

func (c command) script() string {
	if c.wrapper == "" {
		return c.source
	}
	return luaFunction("enqueue", c.source) + c.wrapper
}

// capture records calls of scripts. Its other commands fail, because encode gives them a
// context that has ended.
type capture struct {
	redis.UniversalClient
	commands []command
}

// EvalSha answers that the script is unknown, so that Asynq calls Eval with the source.
func (c *capture) EvalSha(context.Context, string, []string, ...any) *redis.Cmd {
	return redis.NewCmdResult(nil, noScript{})
}

// noScript is Redis's answer for an unknown script. Some versions of go-redis check its text.
// Others compare it with redis.ErrNoScript, which older ones lack.
type noScript struct{}

func (noScript) Error() string        { return "NOSCRIPT No matching script. Please use EVAL." }
func (noScript) RedisError()          {}
func (noScript) Is(target error) bool { return strings.HasPrefix(target.Error(), "NOSCRIPT") }

func (c *capture) Eval(_ context.Context, source string, keys []string, args ...any) *redis.Cmd {
	c.commands = append(c.commands, command{source: source, keys: keys, args: args})
	return redis.NewCmdResult(int64(1), nil)
}

// SAdd ignores the name of the queue. Enqueue adds it each time, because Redis can lose it.
func (c *capture) SAdd(context.Context, string, ...any) *redis.IntCmd {
	return redis.NewIntResult(1, nil)
}

// errCapture reports a release of Asynq that enqueues in another way.
var errCapture = errors.New("this release of github.com/hibiken/asynq is not supported: use v0.26.0")

// encode returns what Asynq's client makes of a task: its description, and the command that
// enqueues it.
func encode(client redis.UniversalClient, task *asynq.Task, opts ...asynq.Option) (*asynq.TaskInfo, command, error) {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	recorded := &capture{UniversalClient: client}
	info, err := asynq.NewClientFromRedisClient(recorded).EnqueueContext(ctx, task, opts...)
	if err != nil {
		return nil, command{}, err
	}
	if len(recorded.commands) != 1 {
		return nil, command{}, errCapture
	}
	return info, recorded.commands[0], nil
}

// encodeMessage returns the command that enqueues a message.
func encodeMessage(client redis.UniversalClient, queue string, message waybill.Message) (command, error) {
	body, err := json.Marshal(message)
	if err != nil {
		return command{}, err
	}
	_, c, err := encode(client, asynq.NewTask(taskType, body), taskOptions(queue, message)...)
	return c, err
}

// longTimeout is the one of Asynq. Its default would cancel a run after 30 minutes.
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
	return strconv.FormatInt(m.DeliveryID, 10) + ":" + m.ClaimedBy + ":" + strconv.FormatInt(m.ClaimedAt.UnixMicro(), 10)
}

// checkCapture encodes a message and checks the recorded command.
func checkCapture(client redis.UniversalClient) error {
	c, err := encodeMessage(client, "queue", waybill.Message{DeliveryID: 1, ClaimedBy: "relay", ClaimedAt: time.UnixMicro(1)})
	if err != nil {
		return err
	}
	if len(c.keys) != 2 || !strings.HasSuffix(c.keys[1], ":pending") || len(c.args) == 0 {
		return errCapture
	}
	if _, ok := c.args[0].([]byte); !ok {
		return errCapture
	}
	return nil
}
