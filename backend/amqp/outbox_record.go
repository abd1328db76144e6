package amqp

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/engine/testhook"
)

// A publishing is recorded as an event. Its payload is the body, so that operators can read it
// and search in it. Its headers are everything else.

const (
	// maxText is the length of a short string of AMQP, in bytes.
	maxText = 255
	// maxHeaders is the length of the header table. It has to fit into one frame of RabbitMQ.
	maxHeaders = 120 << 10
)

type namedText struct {
	name  string
	value *string
}

// texts returns everything that is text, by the name that operators see. A map would be allocated twice for each message.
func (m *publishing) texts() [11]namedText {
	return [...]namedText{
		{stored.ExchangeHeader, &m.exchange}, {stored.RoutingKeyHeader, &m.key},
		{"content_type", &m.ContentType}, {"content_encoding", &m.ContentEncoding},
		{"correlation_id", &m.CorrelationId}, {"reply_to", &m.ReplyTo}, {"expiration", &m.Expiration},
		{stored.MessageIDHeader, &m.MessageId}, {stored.MessageTypeHeader, &m.Type}, {"user_id", &m.UserId}, {"app_id", &m.AppId},
	}
}

// numbers returns everything that is a small number.
func (m *publishing) numbers() map[string]*uint8 {
	return map[string]*uint8{"delivery_mode": &m.DeliveryMode, "priority": &m.Priority}
}

// event returns the event that records m. It returns an error if RabbitMQ would refuse m.
func (m *publishing) event() (event waybill.Event, err error) {
	event = waybill.Event{Name: outboxName, Headers: map[string]string{}}
	for _, field := range m.texts() {
		switch name, text := field.name, field.value; {
		case len(*text) > maxText:
			return event, fmt.Errorf("the %s has %d bytes: the limit of AMQP is %d", name, len(*text), maxText)
		case !utf8.ValidString(*text) || strings.ContainsRune(*text, 0):
			return event, fmt.Errorf("the %s %q is not valid text", name, *text)
		case *text != "":
			event.Headers[name] = *text
		}
	}
	if err := m.check(); err != nil {
		return event, err
	}
	for name, number := range m.numbers() {
		if *number != 0 {
			event.Headers[name] = strconv.Itoa(int(*number))
		}
	}
	if m.mandatory {
		event.Headers["mandatory"] = "true"
	}
	if !m.Timestamp.IsZero() {
		event.Headers["timestamp"] = m.Timestamp.UTC().Format(time.RFC3339) // AMQP has only seconds
	}
	if len(m.Headers) > 0 {
		if event.Headers["headers"], err = encodeTable(m.Headers); err != nil {
			return event, err
		}
	}
	event.Payload, event.Headers["body"] = stored.EncodeBytes(m.Body)
	return event, nil
}

// publishingOf returns what an event records.
func publishingOf(event *waybill.Event) (m *publishing, err error) {
	m = &publishing{mandatory: event.Headers["mandatory"] != ""}
	for _, field := range m.texts() {
		*field.value = event.Headers[field.name]
	}
	for name, number := range m.numbers() {
		if text := event.Headers[name]; text != "" {
			n, numberErr := strconv.ParseUint(text, 10, 8)
			*number = uint8(n)
			err = errors.Join(err, numberErr)
		}
	}
	if text := event.Headers["timestamp"]; text != "" {
		var timeErr error
		m.Timestamp, timeErr = time.Parse(time.RFC3339, text)
		err = errors.Join(err, timeErr)
	}
	if text := event.Headers["headers"]; text != "" {
		headers, tableErr := decodeField(json.RawMessage(text))
		m.Headers, _ = headers.(amqp.Table)
		err = errors.Join(err, tableErr)
	}
	var bodyErr error
	m.Body, bodyErr = stored.DecodeBytes(event.Payload, event.Headers["body"])
	return m, errors.Join(err, bodyErr)
}

const (
	maxExpiration  = 315_360_000_000       // ten years, in milliseconds
	maxFrame       = 128 << 10             // all properties have to fit into one frame
	maxWireHeaders = maxFrame - 10*maxText // the rest is for the other properties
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
	if size := wireSize(m.Headers); size > maxWireHeaders {
		return fmt.Errorf("the headers have %d bytes: the limit is %d, so move data to the body", size, maxWireHeaders)
	}
	return nil
}

// passOn adds headers of the event that belong together, unless m has one of them or has no room. Stores record a
// trace there and not in the message's table, so messages that differ only in their trace have the same route.
func (m *publishing) passOn(event *waybill.Event, names ...string) {
	if event.Headers[names[0]] == "" {
		return
	}
	headers := amqp.Table{}
	for name, value := range m.Headers {
		if slices.Contains(names, strings.ToLower(name)) {
			return
		}
		headers[name] = value
	}
	for _, name := range names {
		if value := event.Headers[name]; value != "" {
			headers[name] = value
		}
	}
	if wireSize(headers) <= maxWireHeaders {
		m.Headers = headers
	}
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

// Package amqptest reads recorded messages with this function.
func init() {
	testhook.Message = func(event *waybill.Event) (*testhook.Published, error) {
		if event.Name != outboxName {
			return nil, nil
		}
		m, err := publishingOf(event)
		if err != nil {
			return nil, err
		}
		return &testhook.Published{
			Exchange: m.exchange, Key: m.key, Mandatory: m.mandatory, Publishing: m.Publishing,
		}, nil
	}
}
