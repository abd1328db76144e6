package asynq

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/hibiken/asynq"

	"github.com/waybill-go/waybill/store"
)

const (
	serversEvery = 5 * time.Second
	// processesTimeout limits how long a locked table holds one of the program's connections.
	processesTimeout = time.Second
	// strangerFor is how long a server may be unknown. Its process may just have started, or have
	// ended its Run before the server.
	strangerFor = 15 * time.Second
)

// servers finds servers without Outbox.Handler, as during a rollback. They would run a task without
// a record, so it would be sent to them again and again.
type servers struct {
	store    store.Store
	redis    *Backend
	requests sync.WaitGroup

	mu        sync.Mutex
	asking    bool
	asked     time.Time // when the last request ended
	answered  time.Time
	running   []*asynq.ServerInfo
	known     map[string]bool      // processes with an Outbox, as host:pid
	strangers map[string]time.Time // others, since when
}

// check returns an error if such a server serves the queue. It uses the last answer and asks in the
// background, so that a locked table delays no task. A nil servers finds none.
func (s *servers) check(queue string) error {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.asking && time.Since(s.asked) >= serversEvery {
		s.asking = true
		s.requests.Go(s.ask)
	}
	for _, server := range s.running {
		name := fmt.Sprintf("%s:%d", server.Host, server.PID)
		if since, stranger := s.strangers[name]; stranger && server.Queues[queue] > 0 && s.answered.Sub(since) >= strangerFor {
			return fmt.Errorf("the Asynq server %s has no Outbox.Handler, and would run tasks again and again: deploy it with the handler, or stop it", name)
		}
	}
	return nil
}

func (s *servers) ask() {
	ctx, cancel := context.WithTimeout(context.Background(), processesTimeout)
	defer cancel()
	processes, errStore := s.store.Processes(ctx)
	running, err := asynq.NewInspectorFromRedisClient(s.redis.redis).Servers()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.asking, s.asked = false, time.Now()
	if err != nil {
		return
	}
	s.running = running
	if errStore != nil {
		return
	}
	s.answered = s.asked
	for _, process := range processes {
		s.known[process.ID[:max(0, strings.LastIndex(process.ID, ":"))]] = true
	}
	before := s.strangers
	s.strangers = map[string]time.Time{}
	for _, server := range running {
		name := fmt.Sprintf("%s:%d", server.Host, server.PID)
		if s.known[name] {
			continue
		}
		since, again := before[name]
		if !again {
			since = time.Now()
		}
		s.strangers[name] = since
	}
}
