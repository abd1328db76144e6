package services

import (
	"context"
	"os"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
)

// Redis returns the URL of the shared server. Tests must use names from [Unique], and must
// not use FLUSHALL.
func Redis(t testing.TB) string {
	t.Helper()
	return env(t, "WAYBILL_TEST_REDIS")
}

// Unique returns a unique name of a lane, with the test's name as its prefix. At the end of
// the test it deletes the Asynq queues of all lanes with the returned name as a prefix.
func Unique(t testing.TB) string {
	t.Helper()
	name := laneName(t.Name()) + "-" + random(5)
	if os.Getenv("WAYBILL_TEST_REDIS") != "" {
		t.Cleanup(func() { deleteQueues(t, name) })
	}
	return name
}

// laneName converts the name of a test to a valid name of a lane.
func laneName(test string) string {
	words := strings.FieldsFunc(strings.ToLower(test), func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < '0' || r > '9')
	})
	name := strings.Join(words, "-")
	if len(name) > 40 {
		name = strings.TrimRight(name[:40], "-")
	}
	if name == "" {
		return "test"
	}
	return name
}

func deleteQueues(t testing.TB, lane string) {
	t.Helper()
	options, err := redis.ParseURL(Redis(t))
	if err != nil {
		t.Fatalf("WAYBILL_TEST_REDIS: %v", err)
	}
	options.DialTimeout, options.ReadTimeout = timeout, timeout
	client := redis.NewClient(options)
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()

	// Asynq keeps a queue in keys of this form, and the names of all queues in one set.
	keys := client.Scan(ctx, 0, "asynq:{waybill-"+lane+"*", 1000).Iterator()
	for keys.Next(ctx) {
		if err := client.Unlink(ctx, keys.Val()).Err(); err != nil {
			t.Fatalf("delete %s: %v", keys.Val(), err)
		}
	}
	queues := client.SScan(ctx, "asynq:queues", 0, "waybill-"+lane+"*", 1000).Iterator()
	for queues.Next(ctx) {
		if err := client.SRem(ctx, "asynq:queues", queues.Val()).Err(); err != nil {
			t.Fatalf("delete queue %s: %v", queues.Val(), err)
		}
	}
	if err := keys.Err(); err != nil {
		t.Fatalf("list the keys of lane %s: %v", lane, err)
	}
	if err := queues.Err(); err != nil {
		t.Fatalf("list the queues of lane %s: %v", lane, err)
	}
}
