package amqp

import "time"

// SetAckAfter changes how long a message stays unacknowledged.
func (b *Backend) SetAckAfter(d time.Duration) { b.ackAfter = d }

// SetIdle changes how often an idle Inbox tests the database.
func (i *Inbox) SetIdle(d time.Duration) { i.idle = d }

// SetLimits changes how long an Inbox tries a message while the database works, and how long one attempt can take.
func (i *Inbox) SetLimits(patience, timeout time.Duration) { i.patience, i.timeout = patience, timeout }
