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
	// strangerFor is how long a server may be unknown. Its process may just have started, or have
	// ended its Run before the server.
	strangerFor = 15 * time.Second
)

// servers finds servers without Outbox.Handler, as during a rollback. They would run a task without
// a record, so it would be sent to them again and again.
type servers struct {
	store store.Store
	redis *Backend

	mu        sync.Mutex
	asked     time.Time
	running   []*asynq.ServerInfo
	known     map[string]bool      // processes with an Outbox, as host:pid
	strangers map[string]time.Time // others, since when
}

// check returns an error if such a server serves the queue. If Redis or the database does not
// answer, the last answer counts.
func (s *servers) check(ctx context.Context, queue string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.asked) >= serversEvery {
		s.asked = time.Now()
		s.ask(ctx)
	}
	for _, server := range s.running {
		name := fmt.Sprintf("%s:%d", server.Host, server.PID)
		if since, stranger := s.strangers[name]; stranger && server.Queues[queue] > 0 && time.Since(since) >= strangerFor {
			return fmt.Errorf("the Asynq server %s has no Outbox.Handler, and would run tasks again and again: deploy it with the handler, or stop it", name)
		}
	}
	return nil
}

func (s *servers) ask(ctx context.Context) {
	processes, err := s.store.Processes(ctx)
	if err != nil {
		return
	}
	running, err := asynq.NewInspectorFromRedisClient(s.redis.redis).Servers()
	if err != nil {
		return
	}
	s.running = running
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
