//go:build soak

package asynq_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"

	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store/postgres"
)

const (
	// serverVariable makes TestKilledServer a server. It has the URL of Redis, the queue and the URL of the store.
	serverVariable = "ASYNQ_TEST_SERVER"
	runningTasks   = 20
)

// defaultServer is a program with the defaults of Asynq and of the Outbox. Without a store it is plain Asynq.
type defaultServer struct {
	*testing.T
	redisURL, queue, storeURL string
}

// open returns the configuration of the server, and its Outbox or nil.
func (s defaultServer) open() (hibiken.Config, *asynq.Outbox) {
	config := hibiken.Config{Queues: map[string]int{s.queue: 1}, Concurrency: runningTasks}
	if s.storeURL == "" {
		return config, nil
	}
	pool := services.Pool(s, s.storeURL)
	if _, err := postgres.Migrate(s.Context(), pool); err != nil {
		s.Fatal(err)
	}
	outbox, err := asynq.NewOutbox(storeOn(s.T, pool), connection{connect(s, s.redisURL)}, config)
	if err != nil {
		s.Fatal(err)
	}
	s.Cleanup(func() { outbox.Close() })
	return config, outbox
}

// serve runs tasks that never end by themselves, until the process is killed.
func (s defaultServer) serve() {
	var handler hibiken.Handler = hibiken.HandlerFunc(func(ctx context.Context, _ *hibiken.Task) error {
		fmt.Println("started")
		<-ctx.Done()
		fmt.Println("cancelled")
		return ctx.Err()
	})
	config, outbox := s.open()
	newServer := hibiken.NewServerFromRedisClient
	if outbox != nil {
		newServer, handler = outbox.NewServerFromRedisClient, outbox.Handler(handler)
		go outbox.Run(s.Context())
	}
	s.Fatal(newServer(connect(s, s.redisURL), config).Run(handler))
}

func (s defaultServer) start() *process.Process {
	cmd := exec.Command(os.Args[0], "-test.run=^TestKilledServer$", "-test.timeout=15m")
	cmd.Env = append(os.Environ(), serverVariable+"="+s.redisURL+" "+s.queue+" "+s.storeURL)
	server, err := process.Start(cmd)
	if err != nil {
		s.Fatal(err)
	}
	s.Cleanup(server.Kill)
	return server
}

// startBusy returns a server with a task in each slot.
func (s defaultServer) startBusy() *process.Process {
	enqueue := hibiken.NewClientFromRedisClient(connect(s, s.redisURL)).EnqueueContext
	if _, outbox := s.open(); outbox != nil {
		enqueue = outbox.EnqueueNow
	}
	for range runningTasks {
		if _, err := enqueue(s.Context(), hibiken.NewTask("a", nil), hibiken.Queue(s.queue)); err != nil {
			s.Fatal(err)
		}
	}
	server := s.start()
	s.awaitStarts(server, runningTasks)
	return server
}

func (s defaultServer) awaitStarts(server *process.Process, n int) {
	deadline := time.Now().Add(6 * time.Minute)
	for strings.Count(server.Output(), "started") < n {
		if server.Wait(100*time.Millisecond) || time.Now().After(deadline) {
			s.Fatalf("fewer than %d tasks have started:\n%s%s", n, server.Output(), server.Log())
		}
	}
}

// TestKilledServer replaces a server at once after SIGKILL. That is the best case for plain Asynq, because its
// recoverer looks for expired tasks a minute after the start. It is the worst for the Outbox, because its leases are new.
func TestKilledServer(t *testing.T) {
	if value := os.Getenv(serverVariable); value != "" {
		parts := strings.Split(value, " ")
		defaultServer{t, parts[0], parts[1], parts[2]}.serve()
	}
	t.Parallel()
	var plain, outbox time.Duration
	t.Run("measure", func(t *testing.T) {
		for name, last := range map[string]*time.Duration{"plain": &plain, "Outbox": &outbox} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				s := defaultServer{T: t, redisURL: services.Redis(t), queue: uniqueQueue(t)}
				if last == &outbox {
					s.storeURL = services.Postgres(t)
				}
				s.startBusy().Kill()
				killed, next := time.Now(), s.start()
				s.awaitStarts(next, 1)
				first := time.Since(killed)
				s.awaitStarts(next, runningTasks)
				*last = time.Since(killed)
				t.Logf("%d tasks ran again %.0f to %.0f s after the kill", runningTasks, first.Seconds(), last.Seconds())
			})
		}
	})
	if outbox > plain/2 { // with its lease alone, the Outbox would need about as long
		t.Errorf("the Outbox needed %s, and plain Asynq %s", outbox, plain)
	}
}

func TestRunsSurviveMinuteWithoutPostgres(t *testing.T) {
	t.Parallel()
	database := services.OwnPostgres(t)
	server := defaultServer{t, services.Redis(t), uniqueQueue(t), database.URL}.startBusy()
	server.Wait(4 * time.Second) // until shortly before the first extension
	back := time.After(time.Minute)
	database.Stop()
	<-back
	database.Start()
	server.Wait(40 * time.Second) // until leases without an extension have expired
	if got := server.Output(); got != strings.Repeat("started\n", runningTasks) || !server.Running() {
		t.Errorf("want %d runs that go on, got:\n%s%s", runningTasks, got, server.Log())
	}
}
