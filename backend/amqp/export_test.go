package amqp

import (
	"context"
	"time"
)

// SetAckAfter changes how long a message stays unacknowledged.
func (b *Backend) SetAckAfter(d time.Duration) { b.ackAfter = d }

// SetIdle changes how often an idle Inbox tests the database.
func (i *Inbox) SetIdle(d time.Duration) { i.times.idle = d }

// SetTick changes how often an Inbox tries its line, and looks for another consumer.
func (i *Inbox) SetTick(d time.Duration) { i.times.tick = d }

// SetGiveWay changes how long an Inbox keeps its messages without a database.
func (i *Inbox) SetGiveWay(d time.Duration) { i.times.giveWay = d }

// SetForeign changes how long another consumer may have the queue.
func (i *Inbox) SetForeign(d time.Duration) { i.times.foreign = d }

// SetLimits changes how long later messages wait for one that fails, and how long one attempt can take.
func (i *Inbox) SetLimits(wait, timeout time.Duration) { i.times.wait, i.times.timeout = wait, timeout }

// SetLost changes how long RabbitMQ needs to give up on a silent node.
func (i *Inbox) SetLost(d time.Duration) { i.times.lost = d }

// HoldAfterLoss returns how long the Inbox's server keeps the messages of a lost node.
func (i *Inbox) HoldAfterLoss(ctx context.Context) (hold time.Duration) {
	(&inboxRun{Inbox: i}).ask(ctx, func(s *session) { hold = holdAfterLoss(s.conn.Properties) })
	return hold
}
