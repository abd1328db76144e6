package amqp

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// A publishing is recorded as an event. Its payload is the body, so that operators can read it
// and search in it. Its headers are everything else.

const (
	// maxText is the length of a short string of AMQP, in bytes.
	maxText = 255
	// maxHeaders is the length of the header table. It has to fit into one frame of RabbitMQ.
	maxHeaders = 120 << 10
)

// texts returns everything that is text, by the name that operators see.
func (m *publishing) texts() map[string]*string {
	return map[string]*string{
		"exchange": &m.exchange, "key": &m.key,
		"content_type": &m.ContentType, "content_encoding": &m.ContentEncoding,
		"correlation_id": &m.CorrelationId, "reply_to": &m.ReplyTo, "expiration": &m.Expiration,
		"message_id": &m.MessageId, "type": &m.Type, "user_id": &m.UserId, "app_id": &m.AppId,
	}
}

// numbers returns everything that is a small number.
func (m *publishing) numbers() map[string]*uint8 {
	return map[string]*uint8{"delivery_mode": &m.DeliveryMode, "priority": &m.Priority}
}

// event returns the event that records m. It returns an error if RabbitMQ would refuse m.
func (m *publishing) event() (event waybill.Event, err error) {
	event = waybill.Event{Name: outboxName, Headers: map[string]string{}}
	for name, text := range m.texts() {
		switch {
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
	event.Payload, event.Headers["body"] = store.EncodeBytes(m.Body)
	return event, nil
}

// publishingOf returns what an event records.
func publishingOf(event *waybill.Event) (m *publishing, err error) {
	m = &publishing{mandatory: event.Headers["mandatory"] != ""}
	for name, text := range m.texts() {
		*text = event.Headers[name]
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
	m.Body, bodyErr = store.DecodeBytes(event.Payload, event.Headers["body"])
	return m, errors.Join(err, bodyErr)
}
