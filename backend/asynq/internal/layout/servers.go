package layout

import (
	"context"
	"slices"

	"github.com/redis/go-redis/v9"
)

// serversKey is the set of keys from which Asynq's tools read servers.
const serversKey = "asynq:servers"

// ServerKeys returns the sorted keys of all servers. It takes one command, where Asynq's Inspector needs two for each
// server. The result can include servers that were killed.
func ServerKeys(ctx context.Context, client redis.UniversalClient) ([]string, error) {
	keys, err := client.ZRange(ctx, serversKey, 0, -1).Result()
	slices.Sort(keys)
	return keys, err
}
