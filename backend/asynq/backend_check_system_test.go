//go:build system || soak

package asynq_test

import (
	"strings"
	"testing"

	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/storage/ready"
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
	if err := whole.Check(ready.As(t.Context(), ready.Relay|ready.Worker), "mail"); err != nil {
		t.Error(err)
	}
	other := cluster.Nodes[0]
	if primary, _ := cluster.Shard("mail"); primary == other {
		other = cluster.Nodes[1]
	}
	if err := open(t, other.Client).Check(t.Context(), "mail"); err == nil || !strings.Contains(err.Error(), "use redis-cluster://") {
		t.Errorf("a node without the queue: %v", err)
	}
}
