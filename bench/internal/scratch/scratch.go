// Package scratch creates databases and queues for one run of a benchmark on shared servers, and removes them after the
// run.
package scratch

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	rabbit "github.com/rabbitmq/amqp091-go"
	"github.com/redis/go-redis/v9"
)

// timeout limits each cleanup.
const timeout = 30 * time.Second

// Cleanup has the steps that remove what a run created.
type Cleanup struct{ steps []func(context.Context) error }

// OnEnd adds a step. End runs the steps in reverse order.
func (c *Cleanup) OnEnd(step func(context.Context) error) { c.steps = append(c.steps, step) }

// End runs all steps, even if one fails or the run was interrupted.
func (c *Cleanup) End() (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	for _, step := range slices.Backward(c.steps) {
		err = errors.Join(err, step(ctx))
	}
	c.steps = nil
	return err
}

// Database creates an empty database on a PostgreSQL server and returns its URL.
func (c *Cleanup) Database(ctx context.Context, server string) (string, error) {
	// Errors of the drivers may contain the password of the URL.
	admin, err := pgx.ParseConfig(server)
	database, urlErr := url.Parse(server)
	if err != nil || urlErr != nil || database.Host == "" {
		return "", errors.New("the URL of PostgreSQL is not valid: use postgres://user:password@host:port/database")
	}
	name := "waybill_bench_" + Random()
	if err := execute(ctx, admin, "CREATE DATABASE "+name+" TEMPLATE template0"); err != nil {
		return "", fmt.Errorf("create database %s: %w", name, err)
	}
	c.OnEnd(func(ctx context.Context) error {
		return execute(ctx, admin, "DROP DATABASE IF EXISTS "+name+" WITH (FORCE)")
	})
	database.Path = "/" + name
	return database.String(), nil
}

func execute(ctx context.Context, config *pgx.ConnConfig, sql string) error {
	conn, err := pgx.ConnectConfig(ctx, config)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	_, err = conn.Exec(ctx, sql)
	return err
}

// DeleteQueue deletes a queue with its messages from the Redis or RabbitMQ server at a
// URL. Queues of other kinds are removed with their databases.
func DeleteQueue(ctx context.Context, server, queue string) error {
	var err error
	switch scheme, _, _ := strings.Cut(server, ":"); scheme {
	case "redis", "rediss":
		err = deleteFromRedis(ctx, server, queue)
	case "amqp", "amqps":
		err = deleteFromRabbitMQ(server, queue)
	}
	if err != nil {
		return fmt.Errorf("delete queue %s: %w", queue, err)
	}
	return nil
}

// deleteScript deletes all keys of Asynq for a queue.
const deleteScript = `
for _, key in ipairs(redis.call('KEYS', 'asynq:{' .. ARGV[1] .. '}:*')) do redis.call('UNLINK', key) end
return redis.call('SREM', 'asynq:queues', ARGV[1])`

func deleteFromRedis(ctx context.Context, server, queue string) error {
	options, err := redis.ParseURL(server)
	if err != nil {
		return errors.New("the URL of Redis is not valid")
	}
	client := redis.NewClient(options)
	defer client.Close()
	return client.Eval(ctx, deleteScript, nil, queue).Err()
}

func deleteFromRabbitMQ(server, queue string) error {
	conn, err := rabbit.Dial(server)
	if err != nil {
		return errors.New("RabbitMQ does not answer")
	}
	defer conn.Close()
	channel, err := conn.Channel()
	if err != nil {
		return err
	}
	_, err = channel.QueueDelete(queue, false, false, false)
	return err
}

// Random returns a random suffix for names.
func Random() string {
	var random [5]byte
	rand.Read(random[:])
	return hex.EncodeToString(random[:])
}
