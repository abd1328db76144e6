package redisconn

import (
	"cmp"
	"errors"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/waybill-go/waybill/internal/text/parse"
)

// Defaults for options that the URL does not set.
const (
	timeout    = 2 * time.Second
	poolSize   = 100
	maxRetries = 1 // reports an outage early
)

// Open returns a client for a URL. It does not connect.
func Open(rawURL string) (redis.UniversalClient, error) {
	a, err := parseAddress(rawURL)
	if err != nil {
		return nil, cmp.Or(parse.URLMistake(parse.Unquote(rawURL)), err)
	}
	secure, err := a.takeTLS()
	if err != nil {
		return nil, err
	}
	switch a.topology {
	case sentinel:
		o, err := sentinelOptions(a)
		if err != nil {
			return nil, err
		}
		o.Dialer = secure(o.TLSConfig, o.DialTimeout)
		client := redis.NewFailoverClient(o)
		FollowSentinels(client, o)
		return client, nil
	case cluster:
		o, err := clusterOptions(a)
		if err != nil {
			return nil, err
		}
		o.Dialer = secure(o.TLSConfig, o.DialTimeout)
		client := redis.NewClusterClient(o)
		FollowCluster(client)
		return client, nil
	}
	o, err := options(a, redis.ParseURL)
	if err != nil {
		return nil, err
	}
	setTimeouts(&o.DialTimeout, &o.ReadTimeout, &o.WriteTimeout, &o.PoolTimeout)
	o.Dialer = secure(o.TLSConfig, o.DialTimeout)
	o.PoolSize = cmp.Or(o.PoolSize, poolSize)
	o.MaxRetries = cmp.Or(o.MaxRetries, maxRetries)
	return newNode(o), nil
}

// newNode returns the client of one server.
func newNode(o *redis.Options) *redis.Client {
	o.DialerRetries = 1
	o.DisableIdentity = true // some proxies refuse the command
	o.MaintNotificationsConfig = &maintnotifications.Config{Mode: maintnotifications.ModeDisabled}
	return redis.NewClient(o)
}

var errReplicas = errors.New("the Redis URL selects replicas, but a queue needs the primary: " +
	"remove read_only, replica_only, route_by_latency and route_randomly")

func sentinelOptions(a *address) (*redis.FailoverOptions, error) {
	master := a.take("master") // Asynq's name for master_name
	o, err := options(a, redis.ParseFailoverURL)
	if err != nil {
		return nil, err
	}
	o.MasterName = cmp.Or(master, o.MasterName)
	if o.MasterName == "" {
		return nil, errors.New("the Sentinel URL names no master: add ?master=NAME")
	}
	if o.ReplicaOnly || o.RouteByLatency || o.RouteRandomly {
		return nil, errReplicas
	}
	if !a.query.Has("password") {
		o.Username, o.Password = cmp.Or(o.Username, o.SentinelUsername), o.SentinelPassword
	}
	setTimeouts(&o.DialTimeout, &o.ReadTimeout, &o.WriteTimeout, &o.PoolTimeout)
	o.PoolSize = cmp.Or(o.PoolSize, poolSize)
	o.MaxRetries = cmp.Or(o.MaxRetries, maxRetries)
	o.DisableIdentity = true
	o.ContextTimeoutEnabled = true
	return o, nil
}

func clusterOptions(a *address) (*redis.ClusterOptions, error) {
	if database := strings.Trim(a.base.Path, "/"); database != "" && database != "0" {
		return nil, errors.New("a Redis Cluster has only database 0: remove the path from the URL")
	}
	o, err := options(a, redis.ParseClusterURL)
	if err != nil {
		return nil, err
	}
	if o.ReadOnly || o.RouteByLatency || o.RouteRandomly {
		return nil, errReplicas
	}
	setTimeouts(&o.DialTimeout, &o.ReadTimeout, &o.WriteTimeout, &o.PoolTimeout)
	o.PoolSize = cmp.Or(o.PoolSize, poolSize)
	o.NewClient = newNode
	return o, nil
}

func setTimeouts(all ...*time.Duration) {
	for _, d := range all {
		*d = cmp.Or(*d, timeout)
	}
}
