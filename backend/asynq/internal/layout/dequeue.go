package layout

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill/internal/base/clock"
)

// The SHA-1 digests of the two scripts of Asynq's server whose work a Feeder can do. Any change to a script makes it
// unknown, which its keys alone wouldn't.
const (
	dequeueHash = "a8153319360adc71cdc370107f8ab9786f204765"
	doneHash    = "1241eaa1c73409baaf1fea0c08d203a4911bda15"
)

// IsDequeue reports whether a script is the one with which a server fetches a task.
func IsDequeue(hash string) bool { return hash == dequeueHash }

// DoneTask returns the task if a script is the one that deletes it after a success without Unique or a Retention.
func DoneTask(hash string, keys []string, args []any) (queue, id string, ok bool) {
	if hash != doneHash {
		return "", "", false
	}
	id, ok = args[0].(string)
	return strings.TrimSuffix(strings.TrimPrefix(keys[0], "asynq:{"), "}:active"), id, ok
}

// FreeSlots returns a function that counts the unused slots of a server, or nil if it keeps them elsewhere. Counting its
// scripts would drift, because a task whose lease has expired ends without one.
func FreeSlots(server *asynq.Server) func() int {
	processor := reflect.Indirect(reflect.ValueOf(server).Elem().FieldByName("processor"))
	if processor.Kind() != reflect.Struct {
		return nil
	}
	used := processor.FieldByName("sema")
	if used.Kind() != reflect.Chan {
		return nil
	}
	return func() int { return used.Cap() - used.Len() }
}

// VerifyServer returns an error unless a Feeder can fetch for the server of the linked Asynq. To find out, it runs a
// server without a connection until that has asked for a task.
func VerifyServer() error { return verifyServer(dequeueHash) }

// probePatience only passes if the server doesn't fetch with a script at all.
const probePatience = 5 * time.Second

func verifyServer(knownHash string) error {
	closed := offlineClient()
	closed.Close()
	probe := &dequeueProbe{UniversalClient: closed, asked: clock.NewSignal()}
	const slots = 3
	server := asynq.NewServerFromRedisClient(probe, asynq.Config{
		Queues: map[string]int{probeQueue: 1}, Concurrency: slots, LogLevel: asynq.FatalLevel,
		TaskCheckInterval: time.Microsecond, ShutdownTimeout: time.Microsecond,
	})
	if probe.freeSlots = FreeSlots(server); probe.freeSlots == nil {
		return unsupported(errors.New("its server keeps its slots in another field"))
	}
	if err := server.Start(asynq.NotFoundHandler()); err != nil {
		return unsupported(err)
	}
	probe.asked.Wait(context.Background(), probePatience)
	server.Shutdown()
	if probe.hash != knownHash || probe.free != slots-1 {
		return unsupported(errors.New("its server fetches tasks differently"))
	}
	return nil
}

// dequeueProbe records how a server asks for a task.
type dequeueProbe struct {
	redis.UniversalClient
	freeSlots func() int
	asked     clock.Signal
	hash      string
	free      int
}

func (p *dequeueProbe) EvalSha(_ context.Context, hash string, keys []string, _ ...any) *redis.Cmd {
	if slices.Contains(keys, Queue{name: probeQueue}.pausedKey()) {
		p.hash, p.free = hash, p.freeSlots()
		p.asked.Send()
	}
	return redis.NewCmdResult(nil, redis.Nil)
}
