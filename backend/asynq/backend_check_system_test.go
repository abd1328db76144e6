//go:build system || soak

package asynq_test

import (
	"context"
	"strings"
	"testing"

	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/storage/ready"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
)

func TestCheckOnCluster(t *testing.T) {
	t.Parallel()
	cluster := services.OwnRedisCluster(t)
	whole, err := asynq.Open(cluster.URL + "&dial_timeout=1m&read_timeout=1m")
	if err != nil {
		t.Fatal(err)
	}
	defer whole.Close()
	if err := answerOfCheck(ready.As(t.Context(), ready.Relay|ready.Worker), t, whole); err != nil {
		t.Error(err)
	}
	other := cluster.Nodes[0]
	if primary, _ := cluster.Shard("mail"); primary == other {
		other = cluster.Nodes[1]
	}
	if err := answerOfCheck(t.Context(), t, open(t, other.Client)); err == nil || !strings.Contains(err.Error(), "use redis-cluster://") {
		t.Errorf("a node without the queue: %v", err)
	}
}

// answerOfCheck waits for a check that Redis has answered, because a busy machine can exceed the check's own timeout.
func answerOfCheck(ctx context.Context, t *testing.T, b *asynq.Backend) (err error) {
	t.Helper()
	poll.Until(t, "Redis answers the check", func() bool {
		err = b.Check(ctx, "mail")
		return err == nil || !strings.Contains(err.Error(), "no answer")
	})
	return err
}
