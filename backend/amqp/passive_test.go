package amqp_test

import (
	"bytes"
	"encoding/binary"
	"io"
	"log/slog"
	"net"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/internal/engine/ready"
	"github.com/waybill-go/waybill/internal/test/services"
)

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
	s := newShop(t, services.RabbitMQ(t), openSQLite(t))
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
