package amqp

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

const (
	maxExpiration = 315_360_000_000 // ten years, in milliseconds
	maxFrame      = 128 << 10       // all properties have to fit into one frame
	// These are the defaults of max_message_size in RabbitMQ 3 and 4.
	maxBody3, maxBody4 = 128 << 20, 16 << 20
	versionTimeout     = 2 * time.Second
)

// check returns an error if RabbitMQ would refuse m, because later it could not be corrected.
func (m *publishing) check() error {
	expiration, err := strconv.ParseInt(m.Expiration, 10, 64)
	switch {
	case m.Expiration != "" && (err != nil || expiration < 0):
		return fmt.Errorf("the expiration %q is not a number of milliseconds", m.Expiration)
	case expiration > maxExpiration:
		return fmt.Errorf("the expiration %q is more than ten years: use milliseconds", m.Expiration)
	case m.DeliveryMode > amqp.Persistent:
		return fmt.Errorf("the delivery mode is %d: use amqp091.Persistent", m.DeliveryMode)
	case m.ReplyTo == "amq.rabbitmq.reply-to":
		return errors.New("direct reply-to works only on the channel that consumes the reply: name a queue in ReplyTo")
	case strings.HasPrefix(m.exchange, "amq.rabbitmq."):
		return errors.New("the exchange is internal to RabbitMQ: use one of your own")
	case m.Timestamp.UTC().Year() < 0 || m.Timestamp.UTC().Year() > 9999:
		return fmt.Errorf("the timestamp is in the year %d: check its unit", m.Timestamp.UTC().Year())
	}
	for _, name := range []string{"CC", "BCC"} { // further routing keys
		if value, ok := m.Headers[name]; ok && reflect.TypeOf(value) != reflect.TypeFor[[]any]() {
			return fmt.Errorf("the header %s is a %T: use []any with strings", name, value)
		}
	}
	const limit = maxFrame - 10*maxText // the rest is for the other properties
	if size := wireSize(m.Headers); size > limit {
		return fmt.Errorf("the headers have %d bytes: the limit is %d", size, limit)
	}
	return nil
}

// wireSize returns the bytes of a header value in AMQP. It counts each number as the longest one.
func wireSize(value any) int {
	size := 5 // type and length
	switch value := value.(type) {
	case nil, bool:
		return 2
	case string:
		size += len(value)
	case []byte:
		size += len(value)
	case []any:
		for _, element := range value {
			size += wireSize(element)
		}
	case amqp.Table:
		for key, field := range value {
			size += 1 + len(key) + wireSize(field)
		}
	default:
		return 9
	}
	return size
}

// checkSize returns an error if the body is too large for the server.
func (o *Outbox) checkSize(ctx context.Context, size int) error {
	limit := o.options.MaxMessageSize
	if limit == 0 && size > maxBody4 {
		limit = o.defaultLimit(ctx)
	}
	if limit > 0 && size > limit {
		return fmt.Errorf("the body has %d bytes: the limit is %d: "+
			"set OutboxOptions.MaxMessageSize if RabbitMQ allows more", size, limit)
	}
	return nil
}

// defaultLimit reads the server's version, because AMQP does not reveal the limit itself. Without an
// answer it returns the larger limit, because Publish must work during an outage.
func (o *Outbox) defaultLimit(ctx context.Context) int {
	ctx, cancel := context.WithTimeout(ctx, versionTimeout)
	defer cancel()
	s, err := o.dialer.dial(ctx, "version")
	if err != nil {
		return maxBody3
	}
	defer s.close()
	var major int
	if _, err := fmt.Sscanf(fmt.Sprint(s.conn.Properties["version"]), "%d.", &major); err != nil || major < 4 {
		return maxBody3
	}
	return maxBody4
}
