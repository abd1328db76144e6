package amqp

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/store"
)

// shelf says who goes on with a message that is set aside. It is stored in a header. A row without one is forRetries.
type shelf string

const (
	forRetries  shelf = "retries"  // workers, with the usual backoff
	forLine     shelf = "line"     // the Inbox itself: see inbox_line.go
	forOperator shelf = "operator" // it fails without a call of the team's function, and only runs if someone retries it
)

// inboxReadable is the longest text that is set aside as it is. JSON needs six bytes for each < and >.
const inboxReadable = 512 << 10

// texts returns the properties that are text, by their names in a message that is set aside.
func (m *inboxMessage) texts() map[string]*string {
	return map[string]*string{
		"exchange": &m.Exchange, "key": &m.RoutingKey, "content_type": &m.ContentType,
		"content_encoding": &m.ContentEncoding, "correlation_id": &m.CorrelationId, "reply_to": &m.ReplyTo,
		"expiration": &m.Expiration, "message_id": &m.MessageId, "type": &m.Type, "user_id": &m.UserId, "app_id": &m.AppId,
	}
}

// setAside replaces the envelope with one that records the message itself. Rejecting the message could lose it, and
// keeping it unacknowledged would end up blocking the queue, although the next release may well understand it.
//
// This must work for any message, so it leaves out a header that JSON can't express, such as a NaN.
func (i *Inbox) setAside(m *inboxMessage, where shelf, fault error) {
	table := maps.Clone(m.Headers)
	maps.DeleteFunc(table, func(name string, value any) bool {
		fields, err := encodeField(amqp.Table{name: value})
		_, jsonErr := json.Marshal(fields)
		return err != nil || jsonErr != nil
	})
	properties := amqp.Table{
		"headers": table, "timestamp": m.Timestamp.Unix(), "delivery_mode": m.DeliveryMode, "priority": m.Priority,
	}
	for name, text := range m.texts() {
		properties[name] = *text
	}
	event := waybill.Event{Name: i.asideName(), Headers: m.eventHeaders(), CorrelationID: m.correlationID()}
	event.Payload, event.Headers["body"] = encodeBody(m.Body)
	event.Headers["properties"], event.Headers["dedupe_key"] = string(encodeProperties(properties)), m.key
	event.Headers["shelf"], event.Headers["size"] = string(where), strconv.Itoa(len(m.Body))
	if fault != nil && where != forRetries {
		event.Headers["error"] = stored.CleanText(fault.Error())
	}
	// The team's function may tell messages apart by any property, so a copy has to agree in all that RabbitMQ doesn't change.
	delete(table, "x-delivery-count")
	delete(table, "x-acquired-count")
	if len(table) == 0 {
		delete(properties, "headers")
	}
	key := fmt.Sprintf("%s:aside:%.8x", m.key, sha256.Sum256(encodeProperties(properties)))
	m.envelope, m.shelf, m.fault = waybill.Envelope{Event: event, DedupeKey: key}, where, fault
}

// encodeProperties can't fail, because setAside has left out what would.
func encodeProperties(properties amqp.Table) []byte {
	fields, _ := encodeField(properties)
	encoded, _ := json.Marshal(fields)
	return encoded
}

func encodeBody(body []byte) (payload json.RawMessage, encoding string) {
	if len(body) > inboxReadable && !(utf8.Valid(body) && json.Valid(body)) {
		return stored.EncodeBase64(body)
	}
	return stored.EncodeBytes(body)
}

// messageOf is the reverse of setAside.
func messageOf(event *waybill.Event) (*inboxMessage, error) {
	body, bodyErr := stored.DecodeBytes(event.Payload, event.Headers["body"])
	fields, fieldsErr := decodeField(json.RawMessage(cmp.Or(event.Headers["properties"], "{}")))
	properties, _ := fields.(amqp.Table)
	m := &inboxMessage{Delivery: amqp.Delivery{Body: body}, key: event.Headers["dedupe_key"]}
	for name, text := range m.texts() {
		*text, _ = properties[name].(string)
	}
	m.Headers, _ = properties["headers"].(amqp.Table)
	m.DeliveryMode, _ = properties["delivery_mode"].(uint8)
	m.Priority, _ = properties["priority"].(uint8)
	if seconds, ok := properties["timestamp"].(int64); ok {
		m.Timestamp = time.Unix(seconds, 0)
	}
	if err := errors.Join(bodyErr, fieldsErr); err != nil {
		return m, waybill.Permanent(fmt.Errorf("read the recorded message: %w", err))
	}
	return m, nil
}

var errLeftInLine = errors.New("it has lost its place in the order, because it was retried early, or no inbox passed it on for a day")

// retry is the receiver of the messages that are set aside.
func (i *Inbox) retry(ctx context.Context, d *waybill.Delivery) error {
	m, err := messageOf(d.Event)
	if err != nil {
		return err
	}
	m.Body = slices.Clone(m.Body) // the team's function may change it
	switch shelf(d.Event.Headers["shelf"]) {
	case forLine:
		i.setAside(m, forOperator, errLeftInLine)
		return i.write(ctx, i.store, false, m)
	case forOperator:
		return i.retryForOperator(ctx, d, m)
	}
	if err := i.convert(m); err != nil {
		return err
	}
	return i.write(ctx, i.store, false, m)
}

// retryForOperator makes one attempt for each of an operator's retries, because later messages have overtaken this one.
func (i *Inbox) retryForOperator(ctx context.Context, d *waybill.Delivery, m *inboxMessage) error {
	history, err := i.store.History(ctx, store.HistoryFilter{Event: d.Event.ID})
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(history, func(a store.Attempt) bool { return waybill.Status(a.Outcome).Settled() }) {
		return waybill.Permanent(errors.New(d.Event.Headers["error"]))
	}
	if err = i.convert(m); err == nil {
		err = i.write(ctx, i.store, false, m)
	}
	if err == nil || waybill.IsCancel(err) {
		return err
	}
	return waybill.Permanent(errors.New(err.Error())) // without a Defer or Snooze that it may wrap
}
