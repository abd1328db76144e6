package redisconn

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/redis/go-redis/v9"
)

// NewFailover returns a client that asks all Sentinels when it cannot connect. go-redis keeps asking
// the same one after a timeout, so one silent Sentinel would prevent every new connection.
func NewFailover(o *redis.FailoverOptions) *redis.Client {
	o.ContextTimeoutEnabled = true
	client := redis.NewFailoverClient(o)
	client.AddHook(sentinels{o, client})
	return client
}

type sentinels struct {
	*redis.FailoverOptions
	client *redis.Client
}

func (sentinels) ProcessHook(next redis.ProcessHook) redis.ProcessHook { return next }

func (sentinels) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

func (s sentinels) DialHook(next redis.DialHook) redis.DialHook {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		defer s.closeAgain(ctx)
		limit := s.DialTimeout
		first, cancel := context.WithTimeout(ctx, limit/2)
		defer cancel()
		conn, err := next(first, network, address)
		if err == nil || errors.Is(ctx.Err(), context.Canceled) {
			return conn, err
		}
		// go-redis does not always return at the deadline, so the second try has its own time.
		second, cancel := context.WithTimeout(context.WithoutCancel(ctx), limit)
		defer cancel()
		if address, err = s.primary(second); err != nil {
			return nil, err
		}
		return s.dial(second, network, address)
	}
}

// closeAgain ends the subscription to a Sentinel that a dial has begun after Close, because go-redis would keep it
// for ever. The ended context keeps an open client from sending the ping.
func (s sentinels) closeAgain(ctx context.Context) {
	ended, cancel := context.WithCancel(ctx)
	cancel()
	if errors.Is(s.client.Ping(ended).Err(), redis.ErrClosed) {
		_ = s.client.Close() // it reports that the client was closed already
	}
}

func (s sentinels) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if s.Dialer != nil {
		return s.Dialer(ctx, network, address)
	}
	return redis.NewDialer(&redis.Options{DialTimeout: s.DialTimeout, TLSConfig: s.TLSConfig})(ctx, network, address)
}

// primary returns the first address that a Sentinel answers.
func (s sentinels) primary(ctx context.Context) (address string, err error) {
	found := make(chan string, len(s.SentinelAddrs))
	failed := make(chan error, len(s.SentinelAddrs))
	for _, sentinel := range s.SentinelAddrs {
		client := newNode(&redis.Options{
			Addr: sentinel, Username: s.SentinelUsername, Password: s.SentinelPassword, Dialer: s.dial,
			DialTimeout: s.DialTimeout, MaxRetries: -1,
		})
		defer client.Close()
		go func() {
			answer, err := client.Do(ctx, "SENTINEL", "get-master-addr-by-name", s.MasterName).StringSlice()
			switch {
			case len(answer) == 2:
				found <- net.JoinHostPort(answer[0], answer[1])
			case err == nil || errors.Is(err, redis.Nil):
				failed <- &sentinelError{sentinel, fmt.Errorf("%w %q", errNoMaster, s.MasterName)}
			default:
				failed <- &sentinelError{sentinel, err}
			}
		}()
	}
	err = errors.New("the options name no Sentinel")
	for range s.SentinelAddrs {
		select {
		case address := <-found:
			return address, nil
		case err = <-failed:
		}
	}
	return "", err
}

var errNoMaster = errors.New("it monitors no master")

type sentinelError struct {
	address string
	err     error
}

func (e *sentinelError) Error() string { return "ask Sentinel at " + e.address + ": " + e.err.Error() }
func (e *sentinelError) Unwrap() error { return e.err }

// NewCluster returns a client that reads the cluster's slots again when a node fails. Otherwise
// go-redis keeps using a dead primary for up to a minute.
func NewCluster(o *redis.ClusterOptions) *redis.ClusterClient {
	o.ContextTimeoutEnabled = true
	client := redis.NewClusterClient(o)
	client.OnNewNode(func(node *redis.Client) { node.AddHook(reload{client}) })
	return client
}

type reload struct{ client *redis.ClusterClient }

func (r reload) DialHook(next redis.DialHook) redis.DialHook { return next }

func (r reload) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, command redis.Cmder) error { return r.after(ctx, next(ctx, command)) }
}

func (r reload) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, commands []redis.Cmder) error { return r.after(ctx, next(ctx, commands)) }
}

// after does not wait for the reload. go-redis runs one at a time, with a pause.
func (r reload) after(ctx context.Context, err error) error {
	_, answered := errors.AsType[redis.Error](err)
	nodeFailed := err != nil && !answered && !errors.Is(err, context.Canceled)
	if nodeFailed || redis.HasErrorPrefix(err, "CLUSTERDOWN") {
		r.client.ReloadState(ctx)
	}
	return err
}
