package asynq

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill/internal/connect/redisconn"
)

// redisClient is a client with its owner.
type redisClient struct {
	client redis.UniversalClient
	opened bool // by this package; otherwise it is borrowed
}

// borrowed is the RedisConnOpt of a client that the program has opened.
type borrowed struct{ client redis.UniversalClient }

func (b borrowed) MakeRedisClient() any { return b.client }

// clientOf returns the client of connection options. Only Asynq's own types surely create a new
// client. Many programs have a type that returns their one shared client.
func clientOf(connection asynq.RedisConnOpt) (redisClient, error) {
	if isNil(connection) {
		return redisClient{}, errors.New("the options of the Redis connection are nil: pass an asynq.RedisClientOpt")
	}
	switch o := connection.(type) {
	case asynq.RedisClientOpt, *asynq.RedisClientOpt:
		return redisClient{client: o.MakeRedisClient().(*redis.Client), opened: true}, nil
	case asynq.RedisClusterClientOpt, *asynq.RedisClusterClientOpt:
		cluster := o.MakeRedisClient().(*redis.ClusterClient)
		redisconn.FollowCluster(cluster)
		return redisClient{client: cluster, opened: true}, nil
	case asynq.RedisFailoverClientOpt:
		return redisClient{client: sentinelClient(o), opened: true}, nil
	case *asynq.RedisFailoverClientOpt:
		return redisClient{client: sentinelClient(*o), opened: true}, nil
	}
	made := connection.MakeRedisClient()
	if isNil(made) {
		return redisClient{}, errors.New("the Redis client is nil: create it first")
	}
	client, ok := made.(redis.UniversalClient)
	if !ok {
		return redisClient{}, fmt.Errorf("%T does not create a client of go-redis v9", connection)
	}
	return redisClient{client: client}, nil
}

func isNil(value any) bool {
	v := reflect.ValueOf(value)
	return value == nil || v.Kind() == reflect.Pointer && v.IsNil()
}

func sentinelClient(o asynq.RedisFailoverClientOpt) redis.UniversalClient {
	// Without a timeout, go-redis waits forever for the TLS handshake of a silent primary.
	o.DialTimeout = cmp.Or(o.DialTimeout, requestTimeout)
	client := o.MakeRedisClient().(redis.UniversalClient)
	redisconn.FollowSentinels(client, &redis.FailoverOptions{
		MasterName: o.MasterName, SentinelAddrs: o.SentinelAddrs, SentinelUsername: o.SentinelUsername,
		SentinelPassword: o.SentinelPassword, DialTimeout: o.DialTimeout, TLSConfig: o.TLSConfig,
	})
	return client
}

// followContexts makes requests end with their contexts, which Asynq's connection options do not allow.
func followContexts(client redis.UniversalClient) {
	switch c := client.(type) {
	case *redis.Client:
		c.Options().ContextTimeoutEnabled = true
	case *redis.ClusterClient:
		c.Options().ContextTimeoutEnabled = true
	}
}

// checkTimeouts requires timeouts, because polls and heartbeats set no deadline. They also limit all
// requests of a borrowed client that ignores contexts.
func checkTimeouts(client redis.UniversalClient) error {
	var read, write time.Duration
	switch c := client.(type) {
	case *redis.Client:
		read, write = c.Options().ReadTimeout, c.Options().WriteTimeout
	case *redis.ClusterClient:
		read, write = c.Options().ReadTimeout, c.Options().WriteTimeout
	default:
		return nil
	}
	if read <= 0 || write <= 0 {
		return errors.New("the Redis client has no timeout: set ReadTimeout and WriteTimeout to positive values")
	}
	return nil
}
