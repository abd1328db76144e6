package amqp_test

import (
	"fmt"
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"
)

// team is a program that uses only the client library.
type team struct {
	*testing.T
	channel   *amqp091.Channel
	consumers map[string]<-chan amqp091.Delivery
	received  map[string][]string // by queue
}

// receive returns the next message that is not from the Outbox.
func (m *team) receive(queue string) amqp091.Delivery {
	for {
		select {
		case d := <-m.consumers[queue]:
			if string(d.Body) != "recorded" {
				m.record(queue, d)
				return d
			}
			wantNoError(m, d.Ack(false))
		case <-time.After(time.Minute):
			m.Fatalf("no message in queue %s", queue)
		}
	}
}

func (m *team) record(queue string, d amqp091.Delivery) {
	m.received[queue] = append(m.received[queue],
		fmt.Sprintln(string(d.Body), d.AppId, d.Exchange, d.Redelivered, len(d.Headers), d.Headers["x-first-death-reason"]))
}
