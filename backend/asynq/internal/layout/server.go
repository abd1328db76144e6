package layout

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"time"

	"github.com/redis/go-redis/v9"
)

// BeatInterval is the time between two calls of Server.Beat, as in Asynq.
const BeatInterval = 5 * time.Second

const beatLasts = 2 * BeatInterval

// The sets of keys from which Asynq's tools read servers and their running tasks.
const (
	serversKey = "asynq:servers"
	workersKey = "asynq:workers"
)

// Server is the entry that shows the Fetchers of a process as one server in Asynq's tools.
type Server struct {
	client      redis.UniversalClient
	host, id    string
	started     time.Time
	taskTimeout time.Duration
}

// NewServer sends no request. The tools show taskTimeout as the limit of each running task.
func NewServer(client redis.UniversalClient, taskTimeout time.Duration) *Server {
	host, _ := os.Hostname()
	return &Server{client: client, host: host, id: rand.Text(), started: time.Now(), taskTimeout: taskTimeout}
}

// Served is a queue of a Server.
type Served struct {
	Queue   string
	Slots   int
	Running []*Task
}

// Beat writes the entry, and extends the leases of the running tasks.
func (s *Server) Beat(ctx context.Context, queues []Served) error {
	now := time.Now()
	pipe := s.client.Pipeline()
	workers := map[string]any{}
	for _, served := range queues {
		var leases []redis.Z
		for _, task := range served.Running {
			leases = append(leases, redis.Z{Member: task.ID, Score: float64(now.Add(taskLease).Unix())})
			workers[task.ID] = s.workerInfo(served.Queue, task)
		}
		if len(leases) > 0 {
			pipe.ZAddXX(ctx, NewQueue(s.client, served.Queue).leaseKey(), leases...)
		}
	}
	expiry := float64(now.Add(beatLasts).Unix())
	pipe.SetEx(ctx, s.keyIn(serversKey), s.serverInfo(queues, len(workers)), beatLasts)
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

// Remove deletes the entry. Without this call, it expires after two intervals.
func (s *Server) Remove(ctx context.Context) error {
	pipe := s.client.Pipeline()
	for _, set := range []string{serversKey, workersKey} {
		pipe.ZRem(ctx, set, s.keyIn(set))
		pipe.Del(ctx, s.keyIn(set))
	}
	_, err := pipe.Exec(ctx)
	return err
}

func (s *Server) keyIn(set string) string {
	return fmt.Sprintf("%s:{%s:%d:%s}", set, s.host, os.Getpid(), s.id)
}

func (s *Server) process() encoded {
	return encoded{}.withText(processHost, s.host).withInteger(processPID, int64(os.Getpid())).withText(processID, s.id)
}

func (s *Server) serverInfo(queues []Served, running int) []byte {
	const priority = 1
	info := s.process().withText(serverStatus, "active").withTime(serverStarted, s.started)
	slots := 0
	for _, served := range queues {
		slots += served.Slots
		info = info.withBytes(serverQueues, encoded{}.withText(entryKey, served.Queue).withInteger(entryValue, priority))
	}
	return info.withInteger(serverSlots, int64(slots)).withInteger(serverRunning, int64(running))
}

func (s *Server) workerInfo(queue string, task *Task) []byte {
	return s.process().
		withText(workerTaskID, task.ID).
		withText(workerTaskType, task.Type).
		withBytes(workerPayload, task.Payload).
		withText(workerQueue, queue).
		withTime(workerStarted, task.FetchedAt).
		withTime(workerDeadline, task.FetchedAt.Add(s.taskTimeout))
}
