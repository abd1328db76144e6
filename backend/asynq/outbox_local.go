package asynq

import (
	"cmp"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/hibiken/asynq"

	"github.com/waybill-go/waybill/worker"
)

// localServer is an Asynq server of this process. Each has its own worker, so that it keeps its
// queues, its retry functions and its ShutdownTimeout.
type localServer struct {
	config  asynq.Config // with defaults
	queues  []string
	worker  *worker.Worker
	pending pendingOutcomes
	added   sync.Once
}

func (o *Outbox) newLocalServer(config asynq.Config) (*localServer, error) {
	if config.Concurrency <= 0 {
		config.Concurrency = runtime.NumCPU() // as in Asynq
	}
	if config.RetryDelayFunc == nil {
		config.RetryDelayFunc = asynq.DefaultRetryDelayFunc
	}
	if config.IsFailure == nil {
		config.IsFailure = func(error) bool { return true }
	}
	config.ShutdownTimeout = max(cmp.Or(config.ShutdownTimeout, 8*time.Second), time.Millisecond)
	queues := queuesOf(config)
	var lanes []string
	for _, queue := range queues {
		if err := o.checkQueue(queue); err != nil {
			return nil, err
		}
		lanes = append(lanes, o.lanes[queue])
	}
	slices.Sort(lanes)
	w, err := worker.New(worker.Config{
		Store: o.store, Lanes: lanes, Slots: config.Concurrency, Unlimited: true, Logger: o.log,
		// Runs that are cancelled earlier than Asynq gives them up are released at once.
		Drain: config.ShutdownTimeout - min(time.Second, config.ShutdownTimeout/4),
	})
	if err != nil {
		return nil, fmt.Errorf("asynq: %w", err)
	}
	return &localServer{config: config, queues: queues, worker: w}, nil
}

// addServer lets Run work for a server that has got its handler.
func (o *Outbox) addServer(server *localServer) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.servers = append(o.servers, server)
	if !o.ended.Load() {
		handlers.add(o, server.queues)
	}
	o.serverAdded.Send()
}

func (o *Outbox) addedServers() []*localServer {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.servers
}

// serverOf returns the first server with a handler for the queue, or nil.
func (o *Outbox) serverOf(queue string) *localServer {
	for _, server := range o.addedServers() {
		if slices.Contains(server.queues, queue) {
			return server
		}
	}
	return nil
}
