package cli

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"strings"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/loopback"
)

type opener = func(context.Context, string, *slog.Logger) (backend.TaskBackend, error)

func (b *testBundle) useQueues(queues Queues) {
	b.program = func(reg *waybill.Registry) *app { return newApp("bridge", reg).with(queues) }
}

// talkativeQueue quotes its URL and its password in the errors of the methods in fails.
type talkativeQueue struct {
	url, fails string
	log        *slog.Logger
}

func talkative(fails string) opener {
	return func(_ context.Context, url string, log *slog.Logger) (backend.TaskBackend, error) {
		q := talkativeQueue{url, fails, log}
		return q, q.fail("Open")
	}
}

func (q talkativeQueue) fail(method string) error {
	if !strings.Contains(q.fails, method) {
		return nil
	}
	u, err := url.Parse(q.url)
	if err != nil {
		return err
	}
	password, _ := u.User.Password()
	return fmt.Errorf("%s failed at %s (%s, %q, %s)", method, q.url, u.User.Username(), password, u.Query().Get("token"))
}

func (q talkativeQueue) Enqueue(_ context.Context, _ string, messages []waybill.Message) error {
	if err := q.fail("Reject"); err != nil {
		return &backend.EnqueueError{Rejected: []backend.Rejection{{Message: messages[0], Err: err}}}
	}
	if err := q.fail("Send"); err != nil {
		return fmt.Errorf("wrapped: %w", &backend.EnqueueError{Err: err, NotSent: messages})
	}
	return q.fail("Enqueue")
}

func (q talkativeQueue) EnqueueTx(context.Context, any, string, []waybill.Message) error {
	return errors.Join(q.fail("Tx"), errors.New("no transaction"))
}

func (q talkativeQueue) Consume(context.Context, string, int, backend.Handler) error {
	q.log.Warn("connecting", "error", q.fail("Log"))
	return q.fail("Consume")
}

func (q talkativeQueue) Check(context.Context, string) error { return q.fail("Check") }

func (q talkativeQueue) Depth(context.Context, string) (backend.Depth, error) {
	return backend.Depth{Ready: new(7)}, q.fail("Depth")
}

func TestOwnQueueShowsNoSecret(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ fails, command string }{
		{"Open", "worker"}, {"Open", "status"}, {"Check", "run"}, {"Depth", "status"}, {"Consume", "worker"},
		{"Log", "worker"}, {"Enqueue", "relay --once"}, {"Send", "relay --once"}, {"Reject", "relay --once"}, {"Tx", "relay --once"},
	} {
		for _, address := range []string{"own://app:a-secret%2F1@host/path?token=b-secret", "OWN://c-secret@host"} {
			bubble.Run(t, c.fails+" in "+c.command, func(t *testing.T) {
				b := setup(t, strings.Replace(oneReceiver, "lane: mail, ", "", 1))
				b.useQueues(Queues{"own": talkative(c.fails)})
				b.backend = address
				b.succeeds("fire", "order", "--payload", "{}")
				got := b.run(append(strings.Fields(c.command), "--log-level", "debug")...)
				all := got.out + got.err + b.run("status", "--json").out + b.succeeds("show", "1", "--json").out
				if strings.Contains(all, "-secret") || !strings.Contains(all, c.fails+" failed at") {
					t.Errorf("want the error without secrets, got\n%s", all)
				}
			})
		}
	}
}

func TestMistakesWithOwnQueues(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		for _, scheme := range []string{"", "NATS", "nats:", "nats://app:secret@host", "1st", "my queue"} {
			b.useQueues(Queues{scheme: talkative("")})
			b.fails(1, []string{"cli.Queues: a scheme is not valid", "as in nats"}, "status")
		}
		b.useQueues(Queues{"own": nil})
		b.fails(1, []string{"scheme own is nil"}, "status")

		b.useQueues(Queues{"own": func(context.Context, string, *slog.Logger) (backend.TaskBackend, error) { return nil, nil }})
		b.fails(1, []string{"--backend", "returned no queue"}, "worker", "--backend", "own://host")
		b.fails(1, []string{"percent-encode"}, "worker", "--backend", "own://app:secret/1@host")
		b.fails(1, []string{"unknown scheme onw: use own://…, redis://"}, "worker", "--backend", "onw://app:secret@host")
		b.backend = ""
		b.fails(2, []string{"WAYBILL_BACKEND to own://…, redis://"}, "worker")
		if help := b.succeeds("worker", "--help").out; !strings.Contains(help, "own://…, redis://…") {
			t.Errorf("the help lacks the scheme:\n%s", help)
		}
	})
}

func TestStatusMeasuresOwnQueue(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, strings.Replace(oneReceiver, "lane: mail, ", "", 1))
		b.useQueues(Queues{"own": talkative("")})
		if got := b.succeeds("status", "--backend", "own:").out; !strings.Contains(got, "7 messages waiting") {
			t.Errorf("the status lacks the depth:\n%s", got)
		}
	})
}

func TestOwnQueueWinsOverABuiltInOne(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		for _, b.backend = range []string{"redis://" + loopback.Closed(), "river:?poll_only=true", "local:"} {
			scheme, _, _ := strings.Cut(b.backend, ":")
			b.useQueues(Queues{scheme: func(_ context.Context, url string, _ *slog.Logger) (backend.TaskBackend, error) {
				if url != b.backend {
					t.Errorf("the queue got the URL %s, want %s", url, b.backend)
				}
				return nil, errors.New("our own queue")
			}})
			b.fails(1, []string{"our own queue"}, "worker")
			b.fails(1, []string{"our own queue"}, "relay", "--once")
			b.succeeds("migrate") // River's tables would need PostgreSQL
			b.succeeds("migrate", "--print")
		}
	})
}
