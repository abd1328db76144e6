package amqp

import (
	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/testhook"
)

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
