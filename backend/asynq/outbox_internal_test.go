package asynq

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/asynq/internal/layout"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/storage/taskrows"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
)

// processTable is a store with the heartbeats that a test gives it.
type processTable struct {
	store.Store
	rows []store.Process
}

func (p *processTable) Info() store.Info { return store.Info{} }

func (p *processTable) Processes(context.Context) ([]store.Process, error) { return p.rows, nil }

// A server without the handler would run each task, and nothing would record that.
func TestServerWithoutHandlerGetsNoTask(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		queue := "waybill-" + services.Unique(t)
		b, err := New(services.NewRedisClient(t, services.OwnRedis(t).URL))
		if err != nil {
			t.Fatal(err)
		}
		defer b.Close()
		server := asynq.NewServerFromRedisClient(b.client, asynq.Config{Queues: map[string]int{queue: 1}, LogLevel: asynq.FatalLevel})
		if err := server.Start(asynq.NewServeMux()); err != nil {
			t.Fatal(err)
		}
		defer server.Shutdown()

		here, start := port.NewProcessID(""), time.Unix(1e9, 0) // the database has another clock
		row := func(id, kind, lane string, second time.Duration) store.Process {
			return store.Process{ID: id, Kind: kind, Lanes: []string{lane}, SeenAt: start.Add(second * time.Second)}
		}
		lane := laneOf(queue)
		type rows = []store.Process
		for name, c := range map[string]struct {
			after10s, after20s rows // in the server's process
			refused            bool
		}{
			"no Waybill":                     {nil, nil, true},
			"an Outbox":                      {rows{row(here, "worker", lane, 10)}, rows{row(here, "worker", lane, 20)}, false},
			"an Outbox without the database": {rows{row(here, "worker", lane, 1)}, rows{row(here, "worker", lane, 1)}, false},
			"an Outbox that has ended":       {rows{row(here, "worker", lane, 10)}, nil, false},
			"a killed predecessor":           {rows{row(here, "worker", lane, 0)}, rows{row(here, "worker", lane, 0)}, true},
			"a worker of another lane":       {rows{row(here, "worker", "mail", 10)}, rows{row(here, "worker", "mail", 20)}, true},
			"only a relay":                   {rows{row(here, "relay", lane, 10)}, rows{row(here, "relay", lane, 20)}, true},
		} {
			table := &processTable{}
			s := &servers{store: table, redis: b}
			check := func(second time.Duration, own rows) error {
				table.rows = append(own, row("other:1:ab", "worker", lane, second))
				for _, key := range b.client.Keys(t.Context(), "asynq:servers:*").Val() { // they expire by the wall clock
					b.client.Persist(t.Context(), key)
				}
				s.ask()
				defer s.requests.Wait()
				return s.check(queue)
			}
			poll.Until(t, "the server is found", func() bool { return check(0, nil) == nil && len(s.running) == 1 })
			for _, server := range s.running {
				server.found = time.Now().Add(-time.Hour)
			}
			if err := check(10, c.after10s); err != nil {
				t.Errorf("%s, before two heartbeats of other processes: %v", name, err)
			}
			err := check(20, c.after20s)
			if refused := err != nil && strings.Contains(err.Error(), "has no Outbox.Handler"); refused != c.refused {
				t.Errorf("%s: got error %v, want one: %t", name, err, c.refused)
			}
			if c.refused {
				answer := newSender(b, table, s).Enqueue(t.Context(), queue, []waybill.Message{{DeliveryID: 1}})
				s.requests.Wait()
				if refused, ok := answer.(*backend.EnqueueError); !ok || len(refused.NotSent) != 1 {
					t.Errorf("%s: got %v, want a message that is not sent", name, answer)
				}
			}
		}
	})
}

// A relay sends a message again if it seems to be lost.
func TestRepeatedMessageKeepsItsPlace(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b, err := Open(services.Redis(t))
		if err != nil {
			t.Fatal(err)
		}
		defer b.Close()
		queue, result := "waybill-"+services.Unique(t), &backend.EnqueueError{}
		for _, id := range []string{"first", "second", "first"} {
			event := &waybill.Event{UID: id, Payload: []byte("{}"), Headers: map[string]string{optionsHeader: `{"id":"` + id + `","type":"a","encoding":"json"}`}}
			b.enqueue(t.Context(), queue, []waybill.Message{{DeliveryID: 1}}, result, func(m waybill.Message) (layout.Command, error) {
				return encodeCopy(b.queue(queue).NewEncoder(), m, taskrows.Queued{Event: event}, keepActive)
			})
		}
		tasks, err := asynq.NewInspectorFromRedisClient(b.client).ListPendingTasks(queue)
		if err != nil || result.Err != nil || len(result.Rejected) > 0 {
			t.Fatal(err, result)
		}
		var ids []string
		for _, task := range tasks {
			ids = append(ids, task.ID)
		}
		if !slices.Equal(ids, []string{"first", "second"}) {
			t.Errorf("the queue has %v", ids)
		}
	})
}

// AwaitRedis makes Enqueue wait for Redis even on a busy machine.
func (o *Outbox) AwaitRedis() { o.keys.patience = time.Minute }

// NewServerOfUnknownAsynq is NewServer with a release of Asynq that has another script.
func (o *Outbox) NewServerOfUnknownAsynq(redis asynq.RedisConnOpt, config asynq.Config) *asynq.Server {
	return o.newServer(redis, config, errors.New("its server fetches tasks differently"))
}
