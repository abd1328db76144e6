package redisconn

import (
	"context"
	"errors"

	"github.com/redis/go-redis/v9"
)

// FollowCluster makes a new client read the cluster's slots again when a node fails. Otherwise
// go-redis keeps using a dead primary for up to a minute.
func FollowCluster(client *redis.ClusterClient) {
	client.OnNewNode(func(node *redis.Client) { node.AddHook(reload{client}) })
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
