package redisconn

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"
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
		return nil, err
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
		return NewFailover(o), nil
	case cluster:
		o, err := clusterOptions(a)
		if err != nil {
			return nil, err
		}
		o.Dialer = secure(o.TLSConfig, o.DialTimeout)
		return NewCluster(o), nil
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
	o.ContextTimeoutEnabled = true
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

// Explain returns the error of a failed connection with the address, the reason and a remedy.
func Explain(client redis.UniversalClient, err error) error {
	var place string
	var secure bool
	switch client := client.(type) {
	case *redis.Client:
		place = " at " + client.Options().Addr
		secure = client.Options().TLSConfig != nil
		if client.Options().Addr == "FailoverClient" {
			place = " at the address that Sentinel reports"
		}
	case *redis.ClusterClient:
		place = " at " + strings.Join(client.Options().Addrs, ", ")
		secure = client.Options().TLSConfig != nil
	}
	if failed, ok := errors.AsType[*sentinelError](err); ok {
		place = " Sentinel at " + failed.address
		err = failed.err
	}
	reason, remedy := diagnose(err, secure)
	return fmt.Errorf("connect to Redis%s: %s: %s", place, reason, remedy)
}

// ACLRemedy is the advice for a command that the user may not run.
const ACLRemedy = "give the user the ACL rules of docs/backends/asynq.md"

func diagnose(err error, secure bool) (reason, remedy string) {
	var dns *net.DNSError
	var network net.Error
	reason = strings.TrimSuffix(err.Error(), ".")
	switch {
	case redis.HasErrorPrefix(err, "WRONGPASS"), redis.HasErrorPrefix(err, "NOAUTH"):
		return reason, "correct the user and password"
	case redis.HasErrorPrefix(err, "NOPERM"):
		return reason, ACLRemedy
	case errors.As(err, new(fileError)):
		return reason, "correct the file, which each new connection reads"
	case errors.Is(err, errNoMaster):
		return reason, "correct the name of the master"
	case strings.Contains(reason, "cluster support disabled"):
		return reason, "use redis:// or rediss:// for a single server"
	case errors.As(err, new(redis.Error)) && strings.HasPrefix(reason, "ERR"):
		return reason, "correct the URL"
	case errors.As(err, &dns):
		return "there is no host " + dns.Name, "correct the host"
	case errors.Is(err, syscall.ECONNREFUSED):
		return "connection refused", "start Redis, or correct the host and port"
	case errors.As(err, &network) && network.Timeout():
		return "no answer", "check that no firewall blocks it, and use rediss:// only if the server requires TLS"
	case !secure:
		return reason, "correct the URL, and use rediss:// if the server requires TLS"
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return reason, "add the certificate of the authority with ?cacertfile= to the URL"
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return reason, "correct the host, set ?server_name_indication=, or renew the server's certificate"
	case errors.As(err, new(tls.RecordHeaderError)):
		return "the server does not use TLS", "use redis://"
	case network != nil, errors.Is(err, io.EOF): // the server has closed the connection
		return reason, "set ?certfile= and keyfile= to a client certificate that the server accepts"
	}
	return reason, "see the server's log"
}
