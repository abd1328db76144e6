package phrase

import (
	"strings"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/text/words"
)

// Nouns are the words for work and for what does it. The users of an Outbox never declare a receiver or fire an event, so
// they read about tasks in queues, or about messages. We write each text once, with "delivery" and "receiver", and Say
// puts in their words. The zero value changes nothing.
//
// A numbered delivery, as in "delivery 7", keeps its name everywhere, because the commands take "task 7" for Asynq's id.
type Nouns struct{ replacer *strings.Replacer }

// Earlier pairs win, so a phrase has to come before the words in it.
var (
	tasks = Nouns{strings.NewReplacer(
		"deliveries to", "tasks in", "delivery to", "task in", "Deliveries to", "Tasks in",
		"Delivered to ", "Completed in ", "delivered to ", "completed in ", "after the event", "after it was enqueued",
		"deliveries", "tasks", "delivery", "task", "Deliveries", "Tasks", "Delivery", "Task",
		"receiver hasn't returned", "handler hasn't returned", "receiver didn't return", "handler didn't return",
		"Receiver and event", "Queue and type", "Key, receiver, event or id", "Queue, task type or id",
		"receiver", "queue", "Receiver", "Queue", "RECEIVER", "QUEUE",
	)}
	messages = Nouns{strings.NewReplacer(
		"deliveries to", "messages in", "delivery to", "message in", "Deliveries to", "Messages in",
		"deliveries", "messages", "delivery", "message", "Deliveries", "Messages", "Delivery", "Message",
		"Receiver and event", "Outbox and message", "Key, receiver, event or id", "Message id",
		"a receiver", "an outbox", "receivers", "outboxes", "Receivers", "Outboxes",
		"receiver", "outbox", "Receiver", "Outbox", "RECEIVER", "OUTBOX",
	)}
	// Beside other work, a task is one more delivery. Only the headings change, so that people can find their queues.
	withQueues = Nouns{strings.NewReplacer(
		"Receiver and event", "Receiver and event", "Receivers", "Receivers and queues", "Receiver", "Receiver or queue",
	)}
)

// For returns the nouns for a text about some receivers, given by their keys.
func For(receivers ...string) Nouns {
	var queues, brokers int
	for _, key := range receivers {
		if stored.AsynqQueue(key) != "" {
			queues++
		} else if stored.IsRabbitMQOutbox(key) {
			brokers++
		}
	}
	switch {
	case queues > 0 && queues == len(receivers):
		return tasks
	case queues > 0:
		return withQueues
	case brokers > 0 && brokers == len(receivers):
		return messages
	}
	return Nouns{}
}

// Say rewords one of Waybill's own texts. Add names, keys, errors and commands afterwards, or a task type such as
// "email:delivery" would change too.
func (n Nouns) Say(text string) string {
	if n.replacer == nil {
		return text
	}
	return n.replacer.Replace(text)
}

// Count is words.Count with these nouns.
func (n Nouns) Count(count int64, one, many string) string {
	return n.Say(words.Count(count, one, many))
}
