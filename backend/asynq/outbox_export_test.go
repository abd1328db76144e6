package asynq

import "time"

// AwaitRedis makes Enqueue wait for Redis also on a busy machine.
func (o *Outbox) AwaitRedis() { o.keys.patience = time.Minute }
