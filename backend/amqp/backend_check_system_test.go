//go:build system || soak

package amqp_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"log/slog"
	"net"
	"net/url"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/internal/storage/ready"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/loopback"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
)

func TestCheckDeclaresQueue(t *testing.T) {
	t.Parallel()
	onBothTypes(t, func(t *testing.T, opts amqp.Options) {
		b := setup(t, opts, "")
		for range 2 {
			if err := b.Check(t.Context(), queue); err != nil {
				t.Fatal(err)
			}
		}
		queueType := "quorum"
		if opts.Classic {
			queueType = "classic"
		}
		if _, err := b.connect(t).QueueDeclare(queue, true, false, false, false, amqp091.Table{"x-queue-type": queueType}); err != nil {
			t.Errorf("the queue is not a %s queue without other arguments: %v", queueType, err)
		}
	})
}

// Errors contain advice. Neither errors nor the log contain the password.
func TestCheckErrors(t *testing.T) {
	t.Parallel()
	brokerURL := services.RabbitMQ(t)
	changed := func(change func(u *url.URL)) string {
		u, err := url.Parse(brokerURL)
		if err != nil {
			t.Fatal(err)
		}
		change(u)
		return u.String()
	}
	silent, err := net.Listen("tcp", "127.0.0.1:0") // the system accepts connections, but no program answers
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { silent.Close() })
	closed := loopback.Closed()
	second, err := loopback.Reserve()
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		url   string
		texts []string
	}{
		"wrong password": {changed(func(u *url.URL) { u.User = url.UserPassword(u.User.Username(), "secret") }), []string{"403", "correct the user and password"}},
		"missing vhost":  {changed(func(u *url.URL) { u.Path = "/missing" }), []string{"530", "missing", "add_vhost"}},
		"no server":      {changed(func(u *url.URL) { u.Host = closed }), []string{closed, "refused", "start RabbitMQ"}},
		"silent server": {changed(func(u *url.URL) { u.Host, u.RawQuery = silent.Addr().String(), "connection_timeout=1000" }),
			[]string{"no answer in 1s", "start RabbitMQ"}},
		"server without TLS": {changed(func(u *url.URL) { u.Scheme = "amqps" }), []string{"use amqp://"}},
		"two hosts":          {"amqp://user:secret@" + closed + "," + second, []string{closed, second}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			logger, log := logtest.New()
			b := open(t, c.url, amqp.Options{Logger: logger})
			ctx, cancel := context.WithCancel(t.Context())
			consumed := make(chan error)
			go func() { consumed <- b.Consume(ctx, queue, 1, new(receiver).handle) }()
			checked := make(chan error) // at the same time, because RabbitMQ delays a refusal by 3 s
			go func() { checked <- b.Check(t.Context(), queue) }()
			enqueueErr := b.Enqueue(t.Context(), queue, messages(1, 2))
			wantPartial(t, enqueueErr, 2, 0)
			checkErr := <-checked
			wantError(t, checkErr, c.texts...)
			poll.Until(t, "the worker logs a warning", func() bool { return len(log.Lines("level=WARN")) == 1 })
			cancel()
			if err := <-consumed; err != nil {
				t.Errorf("consume: %v", err)
			}
			all := strings.Join(append(log.Lines(), checkErr.Error(), enqueueErr.Error()), "\n")
			u, _ := url.Parse(brokerURL)
			if password, _ := u.User.Password(); strings.Contains(all, password) || strings.Contains(all, "secret") {
				t.Errorf("the password is in an error or in the log: %s", all)
			}
		})
	}
}

// The worker uses an existing queue with other arguments.
func TestCheckOtherArguments(t *testing.T) {
	t.Parallel()
	for name, arguments := range map[string]amqp091.Table{
		"classic":      nil,
		"with a limit": {"x-queue-type": "quorum", "x-delivery-limit": 5},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t, amqp.Options{}, "")
			if _, err := b.connect(t).QueueDeclare(queue, true, false, false, false, arguments); err != nil {
				t.Fatal(err)
			}
			if err := b.Check(t.Context(), queue); err != nil {
				t.Fatal(err)
			}
			var r receiver
			b.consume(t, 2, r.handle)
			b.enqueue(t, messages(1, 5))
			r.await(t, messages(1, 5))
			b.log.Want(t, 1, "level=WARN")
			b.log.Want(t, 1, "level=WARN", "different arguments", "406")
		})
	}
}

// A user without the permission to declare queues can use existing ones.
func TestCheckWithoutPermissionToDeclare(t *testing.T) {
	t.Parallel()
	b := setup(t, amqp.Options{}, "")
	limited := &testBundle{url: b.url, Backend: open(t, services.BrokerOf(t, b.url).User("^$", ".*", ".*"), amqp.Options{})}
	wantError(t, limited.Check(t.Context(), queue), "403", "set_permissions")
	if err := b.Check(t.Context(), queue); err != nil {
		t.Fatal(err)
	}
	if err := limited.Check(t.Context(), queue); err != nil {
		t.Error(err)
	}
	var r receiver
	limited.consume(t, 2, r.handle)
	limited.enqueue(t, messages(1, 5))
	r.await(t, messages(1, 5))
}

func TestDocumentedPermissions(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/backends/rabbitmq.md")
	wantNoError(t, err)
	rules := regexp.MustCompile(`set_permissions .* '(.*)' '(.*)' '(.*)'`).FindStringSubmatch(string(page))
	b := setup(t, amqp.Options{}, "")
	limited := &testBundle{url: services.BrokerOf(t, b.url).User(rules[1], rules[2], rules[3])}
	limited.Backend = open(t, limited.url, amqp.Options{})
	wantNoError(t, limited.Check(t.Context(), queue))
	var r receiver
	limited.consume(t, 2, r.handle)
	limited.enqueue(t, messages(1, 5))
	r.await(t, messages(1, 5))

	_, err = b.connect(t).QueueDeclare("billing", true, false, false, false, nil)
	wantNoError(t, err)
	_, _, err = limited.connect(t).Get("billing", true)
	wantError(t, err, "403")
	_, err = limited.connect(t).QueueDelete("billing", false, false, false)
	wantError(t, err, "403")
}

func TestEnqueueWithoutPermission(t *testing.T) {
	t.Parallel()
	b := open(t, services.BrokerOf(t, services.RabbitMQ(t)).User(".*", "^$", ".*"), amqp.Options{})
	wantError(t, b.Enqueue(t.Context(), queue, messages(1, 2)), "403", "access to exchange")
}

func TestConsumeWithoutPermission(t *testing.T) {
	t.Parallel()
	logger, log := logtest.New()
	b := open(t, services.BrokerOf(t, services.RabbitMQ(t)).User(".*", ".*", "^$"), amqp.Options{Logger: logger})
	bundle := &testBundle{Backend: b}
	stop := bundle.consume(t, 4, new(receiver).handle)
	poll.Until(t, "the worker logs a warning", func() bool { return len(log.Lines("level=WARN", "403")) > 0 })
	stop()
	log.Want(t, 1, "level=WARN")
}

// A missing queue is not an empty one, and Depth does not declare it.
func TestDepthOfMissingQueue(t *testing.T) {
	t.Parallel()
	b := setup(t, amqp.Options{Classic: true}, "")
	for range 3 {
		if depth, err := b.Depth(t.Context(), queue); err != nil || depth != (backend.Depth{}) {
			t.Errorf("depth %+v, %v", depth, err)
		}
	}
	if _, err := b.connect(t).QueueDeclarePassive(queue, true, false, false, false, nil); err == nil {
		t.Error("the queue exists")
	}
}

// The depth of an empty queue is unknown, because a quorum queue without a leader looks the same.
func TestDepthOfEmptyQueue(t *testing.T) {
	t.Parallel()
	b := setup(t, amqp.Options{}, "")
	if err := b.Check(t.Context(), queue); err != nil {
		t.Fatal(err)
	}
	for until := time.Now().Add(100 * time.Millisecond); time.Now().Before(until); {
		if depth, err := b.Depth(t.Context(), queue); err != nil || depth != (backend.Depth{}) {
			t.Fatalf("depth %+v, %v", depth, err)
		}
	}
}

func TestCheckTriesThePermissionsOfItsRole(t *testing.T) {
	t.Parallel()
	onBothTypes(t, func(t *testing.T, opts amqp.Options) {
		b := setup(t, opts, "")
		b.enqueueAgain(t, messages(1, 3))
		broker := services.BrokerOf(t, b.url)
		writer, reader := open(t, broker.User(queue, `^amq\.default$`, "^$"), opts), open(t, broker.User(queue, "^$", queue), opts)
		relay, worker := ready.As(t.Context(), ready.Relay), ready.As(t.Context(), ready.Worker)
		wantError(t, writer.Check(worker, queue), "403", "let the user read")
		wantError(t, reader.Check(relay, queue), "403", "let the user write")
		wantError(t, open(t, broker.User(queue, "^$", "^$"), opts).Check(t.Context(), queue), "403")
		for i, err := range []error{
			writer.Check(relay, queue), reader.Check(worker, queue), writer.Check(t.Context(), queue), reader.Check(t.Context(), queue),
		} {
			if err != nil {
				t.Errorf("check %d: %v", i, err)
			}
		}
		awaitQueue(t, b.connect(t), 3, 0)
	})
}

// strictPassive makes RabbitMQ check the permission configure for passive declarations, as 4.2.6
// does. It reads the frames of a client, and clears the flag passive.
type strictPassive struct {
	net.Conn
	greeted   bool
	pending   bytes.Buffer
	exchanges *atomic.Int64 // counts their declarations
}

func (c *strictPassive) Read(into []byte) (int, error) {
	const greeting, head, method = 8, 7, 1
	if !c.greeted {
		c.greeted = true
		if _, err := io.CopyN(&c.pending, c.Conn, greeting); err != nil {
			return 0, err
		}
	}
	if c.pending.Len() > 0 {
		return c.pending.Read(into)
	}
	if _, err := io.CopyN(&c.pending, c.Conn, head); err != nil {
		return 0, err
	}
	size := binary.BigEndian.Uint32(c.pending.Bytes()[3:])
	if _, err := io.CopyN(&c.pending, c.Conn, int64(size)+1); err != nil { // and the end of the frame
		return 0, err
	}
	if frame := c.pending.Bytes(); frame[0] == method {
		afterText := func(at int) int { return at + 1 + int(frame[at]) }
		const name = head + 6 // after class, method and a reserved number
		switch string(frame[head : head+4]) {
		case "\x00\x32\x00\x0a": // queue.declare
			frame[afterText(name)] &^= 1
		case "\x00\x28\x00\x0a": // exchange.declare, which also has a type
			frame[afterText(afterText(name))] &^= 1
			c.exchanges.Add(1)
		}
	}
	return c.pending.Read(into)
}

func withStrictPassive(t *testing.T, brokerURL string) (proxied string, exchanges *atomic.Int64) {
	t.Helper()
	u, err := url.Parse(brokerURL)
	wantNoError(t, err)
	exchanges = new(atomic.Int64)
	u.Host = forward(t, u.Host, func(client net.Conn) (net.Conn, error) {
		return &strictPassive{Conn: client, exchanges: exchanges}, nil
	})
	return u.String(), exchanges
}

func TestErrorNamesThePermissionToInspect(t *testing.T) {
	t.Parallel()
	b := setup(t, amqp.Options{Classic: true}, "")
	wantNoError(t, b.Check(t.Context(), queue))
	writer, _ := withStrictPassive(t, services.BrokerOf(t, b.url).User("^$", `^amq\.default$`, "^$"))
	relay := open(t, writer, amqp.Options{Classic: true})
	_, depthErr := relay.Depth(t.Context(), queue)
	for _, err := range []error{relay.Check(ready.As(t.Context(), ready.Relay), queue), depthErr} {
		wantError(t, err, "403", "let the user configure or read the queue")
		if strings.Contains(err.Error(), "create the queue") {
			t.Errorf("the queue exists: %v", err)
		}
	}
}

// RabbitMQ logs an error for each refusal.
func TestOutboxWithoutPermissionToInspect(t *testing.T) {
	t.Parallel()
	s := newShop(t, services.RabbitMQ(t), stores.SQLite(t, shared))
	writer, declarations := withStrictPassive(t, services.BrokerOf(t, s.url).User("^$", exchange, "^$"))
	outbox, err := amqp.NewOutbox(s.open(), writer, amqp.OutboxOptions{Logger: slog.New(slog.DiscardHandler)})
	wantNoError(t, err)
	s.run(outbox)
	for _, body := range []string{"1", "2", "3"} {
		wantNoError(t, outbox.PublishNow(t.Context(), exchange, "a", true, false, amqp091.Publishing{Body: []byte(body)}))
		s.want(body)
	}
	if declarations.Load() != 1 {
		t.Errorf("the outbox looked for the exchange %d times", declarations.Load())
	}
}
