// Package services provides servers to tests.
//
// `make services` starts one PostgreSQL, one Redis and one RabbitMQ on loopback. `make
// test` does this too. Their URLs are in WAYBILL_TEST_POSTGRES, WAYBILL_TEST_REDIS and
// WAYBILL_TEST_AMQP. If one is missing, the test fails.
//
// Tests share these servers, but not their data. [Postgres] creates a database, [RabbitMQ] a
// virtual host, and [Unique] a name for queues on [Redis]. The end of the test removes them.
//
// A test that stops or kills a server starts its own with [OwnRedis], [OwnPostgres] or
// [OwnRabbitMQ]. [OwnPgBouncer] starts a connection pooler.
package services

import (
	"crypto/rand"
	"encoding/hex"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"
)

// timeout limits each request to a server. It is enough for a busy machine.
const timeout = 30 * time.Second

// leftover is the age at which the database or virtual host of a killed test is removed.
const leftover = 3 * time.Hour

const prefix = "waybill_test_"

func env(t testing.TB, name string) string {
	t.Helper()
	value := os.Getenv(name)
	if value == "" {
		t.Fatalf(`%s is not set: run eval "$(make -s services)" first, or make test`, name)
	}
	return value
}

// fresh returns a unique name that contains the time.
func fresh() string { return madeAt(time.Now()) }

func madeAt(t time.Time) string {
	return prefix + strconv.FormatInt(t.Unix(), 36) + "_" + random(5)
}

// abandoned reports whether a name is so old that its test has ended.
func abandoned(name string, now time.Time) bool {
	rest, ok := strings.CutPrefix(name, prefix)
	if !ok {
		return false
	}
	made, _, ok := strings.Cut(rest, "_")
	if !ok {
		return false
	}
	seconds, err := strconv.ParseInt(made, 36, 64)
	return err == nil && now.Sub(time.Unix(seconds, 0)) > leftover
}

func random(bytes int) string {
	b := make([]byte, bytes)
	_, _ = rand.Read(b) // never fails
	return hex.EncodeToString(b)
}
