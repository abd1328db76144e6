// Package services provides servers to tests.
//
// `make services` starts one PostgreSQL, one MariaDB, one Redis and one RabbitMQ on loopback. Their URLs are in
// WAYBILL_TEST_POSTGRES, WAYBILL_TEST_MYSQL, WAYBILL_TEST_REDIS and WAYBILL_TEST_AMQP. If a quick test asks for a server
// that is missing, it is skipped, or gets miniredis instead of Redis. In CI and in the system tests, it fails.
//
// Tests share these servers, but not their data. [Migrated], [Postgres] and [MySQL] give a test its own database,
// [RabbitMQ] a virtual host, and [Unique] a name for queues on [Redis].
//
// A test in simulated time (package bubble) must connect with [Pool], [PoolConfig], [MySQLDialer] or
// [RedisOptions].
//
// A test that stops or kills a server starts its own with [OwnRedis], [OwnPostgres],
// [OwnMySQL] or [OwnRabbitMQ]. [OwnPgBouncer] starts a connection pooler.
package services

import (
	"crypto/rand"
	"encoding/hex"
	"strconv"
	"strings"
	"time"
)

// timeout only ends a test whose server hangs.
const timeout = 2 * time.Minute

// leftover is the age at which the database or virtual host of a killed test is removed.
const leftover = 3 * time.Hour

const prefix = "waybill_test_"

// started is a time of the wall clock, which a test in a bubble cannot read.
var started = time.Now()

// fresh returns a unique name that contains the time.
func fresh() string { return madeAt(prefix, started) }

func madeAt(prefix string, t time.Time) string {
	return prefix + strconv.FormatInt(t.Unix(), 36) + "_" + random(5)
}

// abandoned reports whether a name with this prefix is so old that its test has ended.
func abandoned(prefix, name string, now time.Time) bool {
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
