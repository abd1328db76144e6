//go:build system || soak

package services

import (
	"context"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/redis/go-redis/v9"
)

func TestPostgresIsolatesTests(t *testing.T) {
	t.Parallel()
	admin := connect(t, os.Getenv("WAYBILL_TEST_POSTGRES"))
	var names []string
	for range 2 {
		t.Run("one", func(t *testing.T) {
			conn := connect(t, Postgres(t))
			mustExec(t, conn, "CREATE TABLE mark (id int)") // fails if it exists
			names = append(names, scan[string](t, conn, "SELECT current_database()"))
		})
	}
	for _, name := range names {
		if left := scan[int](t, admin, "SELECT count(*)::int FROM pg_database WHERE datname = $1", name); left != 0 {
			t.Errorf("database %s is still there after its test", name)
		}
	}
	if names[0] == names[1] {
		t.Errorf("two tests had the database %s", names[0])
	}
}

func TestUniqueRemovesItsQueues(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	client := redisClient(t, Redis(t))
	other := Unique(t)
	keep := "asynq:{waybill-" + other + "}:pending"
	set(t, client, keep)

	var keys, queues []string
	t.Run("A Test/with: Ünusual näme_", func(t *testing.T) {
		lane := Unique(t)
		queues = []string{"waybill-" + lane, "waybill-" + lane + "-fast"}
		for _, queue := range queues {
			keys = append(keys, "asynq:{"+queue+"}:pending", "asynq:{"+queue+"}:t:1")
			if err := client.SAdd(ctx, "asynq:queues", queue).Err(); err != nil {
				t.Fatal(err)
			}
		}
		set(t, client, keys...)
	})
	if n := client.Exists(ctx, keys...).Val(); n != 0 {
		t.Errorf("%d keys are left of %v", n, keys)
	}
	for _, queue := range queues {
		if client.SIsMember(ctx, "asynq:queues", queue).Val() {
			t.Errorf("queue %s is still listed", queue)
		}
	}
	if client.Exists(ctx, keep).Val() != 1 {
		t.Errorf("the key %s of another test was deleted", keep)
	}
}

func TestRabbitMQIsolatesTests(t *testing.T) {
	t.Parallel()
	var deleted string
	t.Run("one", func(t *testing.T) {
		deleted = RabbitMQ(t)
		conn, err := amqp.Dial(deleted)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		ch, err := conn.Channel()
		if err != nil {
			t.Fatal(err)
		}
		queue, err := ch.QueueDeclare("waybill-default", true, false, false, false, amqp.Table{"x-queue-type": "quorum"})
		if err != nil {
			t.Fatal(err)
		}
		if queue.Messages != 0 {
			t.Errorf("the queue of a new virtual host has %d messages", queue.Messages)
		}
	})
	if conn, err := amqp.Dial(deleted); err == nil {
		conn.Close()
		t.Errorf("the virtual host is still there after its test")
	}
}

func TestLeftoversOfKilledTestsAreRemoved(t *testing.T) {
	t.Parallel()
	// With the usual prefix, another test could remove the leftovers while this one is still creating them.
	own := fresh() + "_"
	old := madeAt(own, started.Add(-leftover-time.Minute))

	admin := os.Getenv("WAYBILL_TEST_POSTGRES")
	conn := connect(t, admin)
	mustExec(t, conn, "CREATE DATABASE "+old+" TEMPLATE template0")
	dropAbandoned(t, admin, own)
	if left := scan[int](t, conn, "SELECT count(*)::int FROM pg_database WHERE datname = $1", old); left != 0 {
		t.Errorf("database %s is still there", old)
	}

	broker, err := url.Parse(env(t, "WAYBILL_TEST_AMQP"))
	if err != nil {
		t.Fatal(err)
	}
	api, err := newManagement(broker)
	if err != nil {
		t.Fatal(err)
	}
	if err := api.do(http.MethodPut, "/api/vhosts/"+old, "{}", nil); err != nil {
		t.Fatal(err)
	}
	api.deleteAbandoned(own)
	if err := api.do(http.MethodGet, "/api/vhosts/"+old, "", nil); err == nil {
		t.Errorf("virtual host %s is still there", old)
	}
}

func connect(t testing.TB, url string) *pgx.Conn {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close(context.Background()) })
	return conn
}

func mustExec(t testing.TB, conn *pgx.Conn, sql string) {
	t.Helper()
	if _, err := conn.Exec(t.Context(), sql); err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
}

func scan[T any](t testing.TB, conn *pgx.Conn, sql string, args ...any) (value T) {
	t.Helper()
	if err := conn.QueryRow(t.Context(), sql, args...).Scan(&value); err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
	return value
}

func redisClient(t testing.TB, url string) *redis.Client {
	t.Helper()
	options, err := redis.ParseURL(url)
	if err != nil {
		t.Fatal(err)
	}
	options.MaxRetries, options.DialerRetries = -1, 1
	options.ReadTimeout = time.Minute
	client := redis.NewClient(options)
	t.Cleanup(func() { client.Close() })
	return client
}

func set(t testing.TB, client *redis.Client, keys ...string) {
	t.Helper()
	for i, key := range keys {
		if err := client.Set(t.Context(), key, strconv.Itoa(i), 0).Err(); err != nil {
			t.Fatal(err)
		}
	}
}
