package amqp

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"strconv"

	amqp "github.com/rabbitmq/amqp091-go"
)

// inspect returns the state of the queue, or an error if it does not exist. From RabbitMQ 4.2.6
// on, it needs a permission on the queue.
func (s *session) inspect(ctx context.Context, queue string) (state amqp.Queue, err error) {
	err = s.callAside(ctx, "inspect queue "+queue, func(channel *amqp.Channel) (err error) {
		state, err = channel.QueueDeclarePassive(queue, durable, autoDelete, exclusive, noWait, nil)
		return err
	})
	if code(err) == amqp.AccessRefused {
		err = fmt.Errorf("%w: let the user configure or read the queue (rabbitmqctl set_permissions); "+
			"RabbitMQ 4.2.6 and 4.3.0 accept only configure", err)
	}
	return state, err
}

// RabbitMQ cuts its error at 255 bytes, so with a long queue name, only the property's name is left.
var (
	inequivalent = regexp.MustCompile(`inequivalent arg '([^']+)'`)
	currentValue = regexp.MustCompile(` but current is (?:the value )?'(.*?)'(?: of type '(\w+)')?"?$`)
)

// describe returns the properties with which a queue was declared, at least as far as the wanted one, if any. It doesn't show
// policies. It only returns an error if the user lacks the permission to configure the queue.
//
// AMQP has no request for that, but RabbitMQ refuses a declaration by naming the first property that differs, and its value.
// So each try repeats what the earlier ones have revealed. One argument is invalid, so that the request can't create the
// queue, should that have just gone.
func (s *session) describe(ctx context.Context, name, wanted string) (amqp.Table, error) {
	const mostTries = 12
	found := amqp.Table{"x-quorum-initial-group-size": int32(-1)}
	for n := 0; n < mostTries && found[wanted] == nil; n++ {
		err := s.callAside(ctx, "ask about queue "+name, func(channel *amqp.Channel) error {
			arguments := amqp.Table{"x-queue-type": "quorum"} // without one, RabbitMQ would compare the vhost's default
			maps.Copy(arguments, found)
			_, err := channel.QueueDeclare(name, found["durable"] != false, found["auto_delete"] == true, exclusive, noWait, arguments)
			return err
		})
		if code(err) == amqp.AccessRefused {
			return nil, err
		}
		differs, current := inequivalent.FindStringSubmatch(fmt.Sprint(err)), currentValue.FindStringSubmatch(fmt.Sprint(err))
		switch {
		case differs == nil || found[differs[1]] != nil:
			return found, nil
		case differs[1] == "durable":
			found["durable"] = false
		case differs[1] == "auto_delete":
			found["auto_delete"] = true
		case differs[1] == "x-queue-type":
			found["x-queue-type"] = "classic"
		case current == nil:
			return found, nil
		default:
			found[differs[1]] = argumentOf(current[1], current[2])
		}
	}
	return found, nil
}

// largestBody returns the x-max-length-bytes of a queue that is known to be a classic one. A quorum queue takes a message of
// any size as long as it isn't full.
func (s *session) largestBody(ctx context.Context, name string) (bytes int, found bool) {
	queue, _ := s.describe(ctx, name, "")
	limit, found := queue["x-max-length-bytes"].(int64)
	return int(limit), found && queue["x-queue-type"] == "classic"
}

func argumentOf(value, kind string) any {
	if number, err := strconv.ParseInt(value, 10, 64); err == nil && kind != "longstr" {
		return number
	}
	if kind != "longstr" && (value == "true" || value == "false") {
		return value == "true"
	}
	return value
}
