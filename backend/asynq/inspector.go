package asynq

import (
	"errors"

	"github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/internal/taskrows"
	"github.com/waybill-go/waybill/store"
)

// Inspector has the methods and errors of asynq.Inspector. It works on the tasks that an Outbox has
// recorded in one store, together with the plain tasks in Redis. It is safe for use by many goroutines.
//
// The row of a recorded task decides its state, not the copy in Redis. Only Redis has results, and
// keeps completed tasks for their Retention. See docs/asynq-inspector.md.
type Inspector struct {
	port    port.Port
	rows    taskrows.Store
	redis   *Backend
	plain   *asynq.Inspector // not embedded, because a method that Asynq adds would ignore recorded tasks
	earlier *unlabelled
}

const (
	inspectSize = 500 // the number of tasks in one statement or script
	noLimit     = -1  // selects all tasks of a list
)

// NewInspector replaces asynq.NewInspector. It needs no Outbox in the process, and does not connect.
// It opens or borrows a Redis client like New.
func NewInspector(st store.Store, redis asynq.RedisConnOpt) (*Inspector, error) {
	if st == nil || redis == nil {
		return nil, errors.New("asynq: NewInspector needs a store and the options of a Redis connection")
	}
	storePort := port.Of(st)
	rows, err := storePort.TaskRows(nil)
	if err != nil {
		return nil, prefixed(err)
	}
	connection, err := New(redis)
	if err != nil {
		return nil, err
	}
	return &Inspector{
		port: storePort, rows: rows, redis: connection,
		plain: asynq.NewInspectorFromRedisClient(connection.client), earlier: newUnlabelled(),
	}, nil
}

// NewInspectorFromRedisClient is NewInspector with the program's client: see NewFromRedisClient.
func NewInspectorFromRedisClient(st store.Store, client redis.UniversalClient) (*Inspector, error) {
	return NewInspector(st, borrowed{client})
}

// Close closes the connections to Redis, unless the client is borrowed. The store stays open.
func (i *Inspector) Close() error { return i.redis.Close() }
