package asynq

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"time"

	"github.com/redis/go-redis/v9"
)

const (
	beatInterval = 5 * time.Second // as in Asynq
	beatLasts    = 2 * beatInterval
	leaveTimeout = 500 * time.Millisecond // is short, because the entry also expires
)

// The sets of keys from which Asynq's tools read servers and their running tasks.
const (
	serversKey = "asynq:servers"
	workersKey = "asynq:workers"
)

// serverEntry shows a group as one server in Asynq's tools.
type serverEntry struct {
	host, id string
	started  time.Time
}

func (s serverEntry) keyIn(set string) string {
	return fmt.Sprintf("%s:{%s:%d:%s}", set, s.host, os.Getpid(), s.id)
}

// fields returns the first fields of both ServerInfo and WorkerInfo.
func (s serverEntry) fields() protoMessage {
	return protoMessage{}.text(1, s.host).integer(2, int64(os.Getpid())).text(3, s.id)
}

// heartbeat maintains the server's entry and the leases of tasks until ctx ends.
func (g *group) heartbeat(ctx context.Context) {
	host, _ := os.Hostname()
	s := serverEntry{host, rand.Text(), time.Now()}
	defer g.remove(s)
	for {
		select {
		case <-ctx.Done():
			return
		case <-g.beatNow:
		case <-time.After(beatInterval):
		}
		g.warn(ctx, "extending the leases of tasks failed", g.beat(ctx, s))
		g.clean(ctx)
	}
}

func (g *group) beat(ctx context.Context, s serverEntry) error {
	pipe, now := g.redis.Pipeline(), time.Now()
	server := s.fields().text(7, "active").time(8, s.started)
	var slots int
	workers := map[string]any{}
	for _, c := range g.consumers() {
		slots += c.slots
		server = server.bytes(5, protoMessage{}.text(1, c.queue).integer(2, 1))
		var leases []redis.Z
		for active := range c.active.Range {
			task := active.(*fetched)
			leases = append(leases, redis.Z{Member: task.id, Score: float64(now.Add(taskLease).Unix())})
			workers[task.id] = []byte(s.fields().text(4, task.id).text(5, task.kind).bytes(6, task.payload).
				text(7, c.queue).time(8, task.at).time(9, task.at.Add(longTimeout)))
		}
		if len(leases) > 0 {
			pipe.ZAddXX(ctx, key(c.queue, "lease"), leases...)
		}
	}
	expiry := float64(now.Add(beatLasts).Unix())
	pipe.SetEx(ctx, s.keyIn(serversKey), []byte(server.integer(4, int64(slots)).integer(9, int64(len(workers)))), beatLasts)
	pipe.ZAdd(ctx, serversKey, redis.Z{Member: s.keyIn(serversKey), Score: expiry})
	pipe.Del(ctx, s.keyIn(workersKey))
	if len(workers) > 0 {
		pipe.HSet(ctx, s.keyIn(workersKey), workers)
		pipe.Expire(ctx, s.keyIn(workersKey), beatLasts)
		pipe.ZAdd(ctx, workersKey, redis.Z{Member: s.keyIn(workersKey), Score: expiry})
	}
	_, err := pipe.Exec(ctx)
	return err
}

func (g *group) remove(s serverEntry) {
	ctx, cancel := context.WithTimeout(context.Background(), leaveTimeout)
	defer cancel()
	pipe := g.redis.Pipeline()
	for _, set := range []string{serversKey, workersKey} {
		pipe.ZRem(ctx, set, s.keyIn(set))
		pipe.Del(ctx, s.keyIn(set))
	}
	_, _ = pipe.Exec(ctx)
}
