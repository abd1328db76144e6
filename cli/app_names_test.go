package cli

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/store"
)

// setupTasks has a queue of an Asynq Outbox with two failed tasks, and commands with only the store.
// Delivery 1 is the task "first" of type mail, and delivery 2 the task with the given id of type resize.
func setupTasks(t *testing.T, queue, secondID string) *testBundle {
	b := setup(t, "")
	b.receivers, b.backend = "", ""
	key := stored.AsynqOutbox(queue)
	reg := waybill.NewRegistry("shop")
	reg.Add(waybill.Receiver{
		Key: key, Event: key, Run: func(context.Context, *waybill.Delivery) error { return nil },
		Targets: func(_ context.Context, event *waybill.Event) ([]waybill.Target, error) {
			return []waybill.Target{{Name: event.Headers["type"]}}, nil
		},
	})
	st := sqlitetest.File(t, strings.TrimPrefix(b.store, "sqlite:"), reg)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, task := range [][2]string{{"first", "mail"}, {secondID, "resize"}} {
		headers := map[string]string{"type": task[1], stored.AsynqHeader: fmt.Sprintf(`{"id":%q,"type":%q}`, task[0], task[1])}
		event := waybill.Event{Name: key, Payload: []byte("{}"), Headers: headers}
		_, err := st.FireAll(t.Context(), waybill.Envelope{Event: event, DedupeKey: stored.TaskLabel(task[0])})
		must(err)
	}
	rows, err := st.Claim(t.Context(), store.ClaimRequest{Relay: "relay", Receivers: []string{key}, Limit: 2, Lease: time.Hour})
	must(err)
	for _, row := range rows {
		taken, err := st.Take(t.Context(), waybill.TakeRequest{Worker: "worker", Messages: []waybill.Message{row.Message}})
		must(err)
		_, err = st.Ack(t.Context(), []store.Ack{{Message: taken[0].Claim(), Status: waybill.Failed, Error: "no answer"}})
		must(err)
	}
	must(st.Heartbeat(t.Context(), store.Process{
		ID: "host:1:aa", Kind: "relay", Lanes: []string{"asynq-bulk"}, Receivers: []string{key},
		Queue: &store.QueueState{Receivers: []string{key}},
	}))
	return b
}

func (b *testBundle) prints(want string, args ...string) {
	b.t.Helper()
	if got := b.succeeds(args...); !strings.Contains(got.out, want) {
		b.t.Errorf("%q prints\n%s\nwant %q in it", args, got.out, want)
	}
}

func TestCommandsSpeakOfTasksAndQueues(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupTasks(t, "delivery", "second")
		for _, command := range []string{"status", "list", "errors", "receivers", "receivers --last-success", "limit --queue delivery"} {
			if out := b.run(strings.Fields(command)...).out; !strings.Contains(out, "QUEUE ") || strings.Contains(out, "RECEIVER") {
				t.Errorf("%s doesn't have the heading QUEUE:\n%s", command, out)
			}
		}
		b.prints("2 tasks in queue delivery failed for good", "status")
		b.prints("mail,resize  no answer", "errors")
		b.prints(`"resize"`, "errors", "--json")
		b.prints("Not completed in queue delivery (resize): failed", "show", "second")
		b.prints("no tasks", "list", "--queue", "delivery", "--status", "running")
	})
}

func TestNamesMeanTheSameInEveryCommand(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupTasks(t, "bulk", "second")
		for _, kind := range []struct {
			spellings []string
			commands  map[string]string // with a part of the output
		}{{
			[]string{"2", "delivery 2", "second", "task second"},
			map[string]string{
				"show":             "queue bulk (resize)",
				"retry --dry-run":  "would be retried: 1\n",
				"cancel --dry-run": "would be cancelled: 1\n",
			},
		}, {
			[]string{"event 2"},
			map[string]string{
				"show":                             "queue bulk (resize)",
				"retry --dry-run":                  "would be retried: 1\n",
				"cancel --dry-run --status failed": "would be cancelled: 1\n",
			},
		}, {
			[]string{"--queue bulk", "--receiver bulk", "--receiver queue:bulk", "--receiver waybill.asynq.bulk"},
			map[string]string{
				"list":                             "resize  queue:bulk",
				"errors":                           "queue:bulk",
				"retry --dry-run":                  "would be retried: 2\n",
				"cancel --dry-run --status failed": "would be cancelled: 2\n",
				"limit --concurrency 3":            "of queue bulk is",
				"pause --reason test":              "queue bulk is paused",
				"resume":                           "queue bulk ",
			},
		}, {
			[]string{"bulk", "queue:bulk", "waybill.asynq.bulk"},
			map[string]string{
				"limit --concurrency 3": "of queue bulk is", "pause --reason test": "queue bulk is paused", "resume": "queue bulk ",
			},
		}, {
			[]string{"--target resize", "--key resize"},
			map[string]string{
				"list":                               "second",
				"retry --dry-run":                    "would be retried: 1\n",
				"cancel --dry-run --status failed":   "would be cancelled: 1\n",
				"limit --queue bulk --concurrency 3": "key resize of queue bulk",
			},
		}} {
			for line, want := range kind.commands {
				for _, spelling := range kind.spellings {
					b.prints(want, strings.Fields(line+" "+spelling)...)
				}
			}
		}
		for _, name := range []string{"list", "errors", "retry", "limit", "resume", "unsubscribe", "replay"} {
			b.fails(1, []string{`"bluk"`}, name, "--receiver", "bluk")
		}
		b.fails(2, []string{"name only one receiver"}, "limit", "bulk", "--receiver", "bulk")
		b.fails(2, []string{`"third" is not an id`}, "retry", "third")
	})
}

func TestTablesKeepTheirFieldsForAQueue(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupTasks(t, "bulk", "second")
		for name, row := range map[string]string{
			"list":      `2 +2 +resize +queue:bulk resize +1 of \d+ +failed at \S+ +second +no answer`,
			"status":    `queue:bulk +asynq-bulk +0 +0 +0 +2 .*`,
			"lanes":     `asynq-bulk .* queue:bulk`,
			"receivers": `queue:bulk +asynq-bulk`,
		} {
			if got := b.succeeds(name).out; !regexp.MustCompile(`(?m)^` + row + `$`).MatchString(got) {
				t.Errorf("%s prints\n%s\nwant the row %s", name, got, row)
			}
		}
	})
}

func TestTextsHideTheKeyOfAQueue(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupTasks(t, "bulk", "second")
		b.succeeds("retry", "1")
		key, reg := stored.AsynqOutbox("bulk"), waybill.NewRegistry("shop")
		reg.Add(waybill.Receiver{Key: key, Event: key, Run: func(context.Context, *waybill.Delivery) error { return nil }})
		st := b.openSQLite(reg)
		claim := store.ClaimRequest{Relay: "relay", Receivers: []string{key}, Limit: 1, Lease: time.Hour}
		rows, err := st.Claim(t.Context(), claim)
		if err != nil || len(rows) != 1 {
			t.Fatal(rows, err)
		}
		taken, err := st.Take(t.Context(), waybill.TakeRequest{Worker: "worker", Messages: []waybill.Message{rows[0].Message}})
		if err != nil || len(taken) != 1 {
			t.Fatal(taken, err)
		}
		backoff := store.Ack{Message: taken[0].Claim(), Status: waybill.Pending, Error: "busy", Wait: time.Hour}
		if _, err := st.Ack(t.Context(), []store.Ack{backoff}); err != nil {
			t.Fatal(err)
		}
		b.prints("queue bulk was not paused", "resume", "bulk")
		for _, line := range []string{
			"status", "running", "limit bulk", "list --queue bluk", "resume --queue bluk", "resume default --queue bulk",
			"limit --queue bluk", "pause bulk --key acme --reason test",
		} {
			if got := b.run(strings.Fields(line)...); strings.Contains(got.out+got.err, stored.AsynqOutbox("")) {
				t.Errorf("%s prints\n%s%s", line, got.out, got.err)
			}
		}
	})
}

func TestCancelDismissesAFailedDeliveryByItsID(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupTasks(t, "bulk", "second")
		b.prints("cancelled: 0\n", "cancel", "--all")
		b.prints("cancelled: 1\n", "cancel", "2")
		b.prints("cancelled: 0\ndelivery 2: Not completed", "cancel", "2")
		b.prints("with --status cancelled", "retry", "2")
		b.prints("would be retried: 1\n", "retry", "--queue", "bulk", "--dry-run")
	})
}

func TestHelpGroupsTheCommands(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, "")
		if help := b.succeeds("help").out; strings.Contains(help, "application:") || strings.Contains(help, "Additional Commands") {
			t.Errorf("the help has an empty group, or a command without one:\n%s", help)
		}
		b.program = func(reg *waybill.Registry) *app { return newApp("bridge", reg, ownCommand()) }
		inOrder := regexp.MustCompile(`(?s)See what is happening:.*  status .*  retry .*application:\n  count .*  migrate .*  simulate `)
		if help := b.succeeds("help").out; !inOrder.MatchString(help) {
			t.Errorf("the help has another order:\n%s", help)
		}
	})
}

func TestErrorsNameTheirLimitAndARemedy(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		large := b.file("large.yaml", oneReceiver+strings.Repeat("# a comment\n", 400_000))
		b.fails(1, []string{"longer than 4 MiB: split the file"}, "receivers", "--receivers", large)
		keep := b.file("keep.yaml", "events:\n  order: {keep: 30000d}\n")
		b.fails(1, []string{"the limit is 24855 days (68 years): shorten it"}, "receivers", "--receivers", keep)
		for _, at := range []string{"10000-01-01T00:00:00Z", "10000-01-01", "1 Jan 10000"} {
			b.fails(2, []string{"the limit is 9999"}, "fire", "a", "--payload", "1", "--occurred-at", at)
			b.fails(2, []string{"the limit is 9999"}, "list", "--since", at)
		}
		b.fails(2, []string{"at most 1,000,000,000/s"}, "retry", "1", "--rate", "1e10/s")
		b.fails(2, []string{"at most 18 digits"}, "retry", "1", "--limit", "1e30")
	})
}
