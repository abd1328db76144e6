package amqp

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"syscall"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill/internal/feature/declared"
	"github.com/waybill-go/waybill/store"
)

// A quorum queue counts the consumers of a lost node until that node is back. So the Inbox records how many of the queue's
// consumers are its own, and a replica can take over while there are no more than those.
//
// It must not do so while RabbitMQ still holds messages for the lost one, because it would get later ones first. AMQP can't
// show that: a queue looks the same whether it has taken 200 messages back, or has just handed them to a frozen node. So the
// Inbox only goes on early if it has seen the node end, which the other nodes then notice too. Otherwise it waits until
// RabbitMQ's own timeouts are over.

const countedKind declared.Kind = "inbox_consumers" // the name is readerName, and the value is a counted

const (
	// keptFor is the default of consumer_disconnected_timeout. Since version 4.3, RabbitMQ waits that long for a lost node
	// before it takes messages back.
	keptFor = time.Minute
	// untakenTicks is how long nobody may have taken the queue's messages. That rules out a consumer that works, and it
	// gives a new leader time to learn which nodes are down.
	untakenTicks = 3
)

// counted describes the service's subscriptions that RabbitMQ may still count.
type counted struct {
	Consumers int           `json:"consumers"`
	Reader    string        `json:"reader,omitempty"` // the heartbeat of the replica that has the last one, until that ends
	Hold      time.Duration `json:"hold,omitempty"`   // how long RabbitMQ may keep the last one's messages after its end
}

// standby is what a replica has seen while it waits.
type standby struct {
	counted
	queue   amqp.Queue
	since   time.Time     // no replica has been reading
	untaken int           // ticks in a row
	longest time.Duration // see longestHold
}

func (s *standby) note(queue amqp.Queue, c counted) {
	if c != s.counted || s.since.IsZero() {
		s.counted, s.since, s.untaken = c, time.Now(), 0
	}
	if s.untaken++; queue.Messages < max(s.queue.Messages, 1) || queue.Consumers != s.queue.Consumers {
		s.untaken = 0
	}
	s.queue = queue
}

// isFree reports whether no consumer can have messages, or get any.
func (s *standby) isFree() bool {
	switch waited := time.Since(s.since); {
	case s.queue.Consumers > s.Consumers:
		return false
	case s.queue.Consumers == 0:
		return !mayBeSilent(s.queue) || s.Consumers == 0 || waited > s.longest
	default: // only messages that stay in the queue tell a lost consumer from somebody else's
		return s.untaken > untakenTicks && waited > s.Hold
	}
}

// trouble returns errForeign if the standby has lasted for longer than a lost subscription explains.
func (s *standby) trouble(patience time.Duration) error {
	if s.queue.Consumers <= s.Consumers {
		patience += s.longest
	}
	if time.Since(s.since) > patience {
		return errForeign
	}
	return nil
}

// before returns the record while a replica is subscribing. If the old one stayed, and a lost consumer went away just then,
// the other replicas would take the new consumer for that one.
func (s *standby) before(reader string) counted {
	if s.queue.Consumers == 0 {
		return counted{}
	}
	return counted{s.queue.Consumers, reader, s.longest}
}

// with returns the record once a replica has subscribed.
func (s *standby) with(reader string) counted {
	if mayBeSilent(s.queue) {
		return counted{s.Consumers + 1, reader, s.longest}
	}
	return counted{s.queue.Consumers + 1, reader, s.longest}
}

// longestHold is how long RabbitMQ can need to take messages back from a node or a client that is silent.
func (r *inboxReader) longestHold() time.Duration {
	return max(r.times.lost, 4*r.conn.Config.Heartbeat) + holdAfterLoss(r.conn.Properties)
}

func holdAfterLoss(server amqp.Table) time.Duration {
	var major, minor int
	if _, err := fmt.Sscanf(fmt.Sprint(server["version"]), "%d.%d", &major, &minor); err == nil && (major < 4 || (major == 4 && minor < 3)) {
		return 0
	}
	return keptFor
}

// readCounted also returns the record as it is stored, which can have fields from a later release.
func (r *inboxRun) readCounted(ctx context.Context, st store.Store) (c counted, record declared.Fact, err error) {
	facts, err := declared.TableOf(st).Read(ctx, []declared.Kind{countedKind})
	for _, fact := range facts {
		if fact.Name == r.readerName() {
			record = fact
			_ = json.Unmarshal([]byte(fact.Value), &c) // without a record, the Inbox waits for every consumer
		}
	}
	return c, record, err
}

func (r *inboxRun) factOf(c counted) declared.Fact {
	value, _ := json.Marshal(c)
	return declared.Fact{Kind: countedKind, Name: r.readerName(), Value: string(value)}
}

// replaceCounted does nothing if another replica has changed the record.
func (r *inboxRun) replaceCounted(ctx context.Context, old, next counted) error {
	if old == next {
		return nil
	}
	current, record, err := r.readCounted(ctx, r.store)
	if err != nil || current != old {
		return err
	}
	return r.store.Tables().Write(ctx, record.Update(r.store.Tables(), r.factOf(next).Value))
}

// writeCounted records at most what RabbitMQ counts now, because any surplus would let another consumer pass for ours.
func (r *inboxReader) writeCounted(ctx context.Context) error {
	if r.counted.Reader == "" {
		return nil
	}
	if r.counted.Consumers > 1 && r.deliveries != nil {
		var queue amqp.Queue
		r.ask(ctx, func(s *session) { queue, _ = s.inspect(ctx, r.queue) })
		if queue.Consumers > 0 { // it includes this one, unless RabbitMQ hasn't answered
			r.counted.Consumers = min(r.counted.Consumers, queue.Consumers)
		}
	}
	return declared.TableOf(r.store).Set(ctx, r.factOf(r.counted))
}

// leave closes the connection, and records how its subscription has ended. If that fails, the next replica only waits longer.
func (r *inboxReader) leave(ctx context.Context) {
	next := counted{Consumers: r.counted.Consumers, Hold: r.counted.Hold}
	if next.Consumers > 1 && r.alive() && r.deliveries != nil { // a lost node may be back
		r.ask(ctx, func(s *session) {
			if queue, _ := s.inspect(ctx, r.queue); queue.Consumers > 0 {
				next.Consumers = min(next.Consumers, queue.Consumers)
			}
		})
	}
	r.socket.intake.abandon()
	switch isConfirmed := r.close(); {
	case r.counted.Reader == "":
		return
	case isConfirmed:
		next = counted{Consumers: next.Consumers - 1}
	case r.hasNodeEnded(ctx):
		next.Hold = holdAfterLoss(r.conn.Properties)
	}
	_ = r.replaceCounted(ctx, r.counted, next)
}

// hasNodeEnded reports whether the server has hung up, and now refuses connections. Hanging up alone proves nothing,
// because a load balancer also does that for a node that is frozen. Any other error may only mean that the network is down.
func (r *inboxReader) hasNodeEnded(ctx context.Context) bool {
	const tries, gap = 3, 100 * time.Millisecond // a process that is ending closes its sockets one by one
	for n := 0; n < tries && r.socket.isHungUp.Load(); n++ {
		conn, err := (&net.Dialer{Timeout: closeTimeout}).DialContext(ctx, "tcp", r.socket.RemoteAddr().String())
		if errors.Is(err, syscall.ECONNREFUSED) {
			return true
		}
		if err == nil {
			_ = conn.Close()
		}
		time.Sleep(gap)
	}
	return false
}
