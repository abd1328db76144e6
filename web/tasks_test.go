package web

import (
	"context"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/store"
)

// enqueueTasks declares the queue bulk as an Asynq Outbox does, and records two tasks without a key.
func (b *testBundle) enqueueTasks() {
	key := stored.AsynqOutbox("bulk")
	b.store.Info().Registry.Add(waybill.Receiver{
		Key: key, Event: key, Options: waybill.Options{Lane: "asynq-bulk"},
		Run: func(context.Context, *waybill.Delivery) error { return nil },
		Targets: func(context.Context, *waybill.Event) ([]waybill.Target, error) {
			return []waybill.Target{{Name: "email:send"}}, nil
		},
	})
	for _, id := range []string{"task-a", "task-b"} {
		options := `{"id":"` + id + `","type":"email:send","headers":{"token":"s3cret"}}`
		b.fire(1, waybill.Event{Name: key, Payload: []byte("{}"), Headers: map[string]string{stored.AsynqHeader: options}})
	}
}

func (b *testBundle) lacks(got answer, parts ...string) {
	b.t.Helper()
	for _, part := range parts {
		if strings.Contains(got.text(), part) {
			b.t.Errorf("the page says %q:\n%s", part, got.text())
		}
	}
}

func TestAllUsersSeeTheTypesAndIDsOfTasks(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.enqueueTasks()
		for _, user := range []string{"oscar", "ada"} {
			list, task := b.get(user, "deliveries"), b.get(user, "delivery/1")
			b.shows(list, 200, "queue bulk email:send")
			b.lacks(list, "waybill.asynq", "email:send email:send")
			b.shows(task, 200, "Task type email:send Task id task-a")
			b.lacks(task, "Pause key")
			b.shows(b.get(user, "api/deliveries"), 200, `"task_type":"email:send"`, `"task_id":"task-b"`)
			for _, page := range []string{"", "receiver?name=waybill.asynq.bulk"} {
				b.shows(b.get(user, page), 200, "Task types in queue bulk", "email:send 2 0 0 0 0")
			}
			b.shows(b.get(user, "sizing/asynq-bulk"), 200, "Workers and leases of the queue bulk")
		}
		for _, page := range []string{"event/1", "api/event/1"} {
			b.shows(b.get("ada", page), 200, "s3cret")
			b.shows(b.get("oscar", page), 200, "task-a")
			b.lacks(b.get("oscar", page), "s3cret")
		}
	})
}

func TestAQueueShowsTheRunsOfEachTaskType(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.enqueueTasks()
		b.work()
		time.Sleep(10 * time.Second)
		b.shows(b.get("rita", "receiver?name=bulk"), 200, "Runs by task type", "email:send 2.0 /min 2 0 0")
		b.shows(b.get("rita", "api/receiver?name=bulk"), 200, `"task_type":"email:send","done_per_minute":2,`)
		b.lacks(b.get("rita", "receiver?name=crm.notify"), "Runs by task type")
	})
}

func TestTheNameOfAQueueIsAReceiver(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.enqueueTasks()
		for _, name := range []string{"bulk", "queue+bulk", "waybill.asynq.bulk"} {
			b.shows(b.get("rita", "receiver?name="+name), 200, "Task types in queue bulk")
			b.shows(b.get("rita", "errors?receiver="+name), 200, "Errors for queue bulk")
			b.shows(b.get("rita", "limits?receiver="+name), 200, "Limits for queue bulk")
			b.shows(b.post("oscar", "api/pause", "reason=x&receiver="+name), 200, "queue bulk is paused")
			b.shows(b.post("oscar", "api/resume", "reason=x&receiver="+name), 200, "queue bulk is resumed")
		}
		b.shows(b.get("rita", "deliveries?receiver=bulk&q=receiver:bulk"), 200, "email:send")
		b.shows(b.get("rita", "api/receiver?name=bluk"), 404, "queue bulk")
	})
}

func TestAReceiverShowsThePauseOfItsLane(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.enqueueTasks()
		queue := &store.QueueState{Paused: "bulk", PausedSince: time.Now()}
		relay := store.Process{ID: "host:1:aa", Kind: "relay", Lanes: []string{"asynq-bulk"}, Queue: queue}
		if err := b.store.Heartbeat(b.t.Context(), relay); err != nil {
			b.t.Fatal(err)
		}
		b.shows(b.post("oscar", "api/pause", "lane=crm&reason=maintenance"), 200)
		for name, want := range map[string]struct{ heading, notice, resume string }{
			"crm.notify": {
				"crm.notify paused", "Its lane is paused by oscar now : maintenance", "lane crm would be resumed",
			},
			"waybill.asynq.bulk": {"Queue bulk paused", "Paused by Asynq now : the queue was paused in Redis with asynqmon", "queue bulk would be resumed"},
		} {
			page := b.get("oscar", "receiver?name="+name)
			b.shows(page, 200, want.heading, want.notice, "Resume")
			for _, link := range page.links(t, &url.URL{Path: "/receiver"}) {
				switch link.Path {
				case "/pause":
					t.Errorf("the page of %s offers %s", name, link)
				case "/resume":
					b.shows(b.get("oscar", link.String()[1:]), 200, want.resume)
				}
			}
		}
		b.lacks(b.get("oscar", "receiver?name=mail.receipt"), "Resume", "maintenance")
	})
}

// The dashboard of a program with only an Outbox, which has stopped. Its tasks have succeeded.
func TestPagesOfTasksDoNotAssumeReceivers(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.enqueueTasks()
		b.lacks(b.get("ada", "event/1"), "Replay")
		end := b.work()
		time.Sleep(time.Minute)
		end()
		b.serve(withoutDeclarations{b.store})
		b.lacks(b.get("ada", ""), "no delivery is recorded", "starts both", "default no relay")
		receivers := b.get("ada", "receivers")
		b.shows(receivers, 200, "queue bulk Asynq")
		b.lacks(receivers, "Replay")
	})
}

// Every registry has the lane default, even if nothing uses it.
func TestPagesLeaveOutAnUnusedLane(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.store = sqlitetest.Memory(b.t, waybill.NewRegistry("shop"))
		b.serve(b.store)
		b.enqueueTasks()
		for _, page := range []string{"", "sizing"} {
			b.shows(b.get("rita", page), 200, "queue bulk")
			b.lacks(b.get("rita", page), "default")
		}
	})
}
