package asynq_test

import (
	"context"
	"net"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"

	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/backend/backendtest"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
)

func TestBackendOnSentinel(t *testing.T) {
	t.Parallel()
	runSuite(t, services.OwnSentinel(t).URL)
}

func TestBackendOnCluster(t *testing.T) {
	t.Parallel()
	runSuite(t, services.OwnRedisCluster(t).URL)
}

func runSuite(t *testing.T, url string) {
	url += "&dial_timeout=20s&read_timeout=20s" // for a busy machine
	backendtest.Run(t, func(t *testing.T, setup backendtest.Setup) backendtest.Harness {
		b, err := asynq.Open(url, asynq.Options{Logger: setup.Log, CheckInterval: checkInterval})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { b.Close() })
		return backendtest.Harness{Backend: b, Queue: uniqueQueue(t), FIFO: true, Process: url}
	})
}

// Sentinel first reports an address that accepts connections, but never answers the TLS handshake.
func TestSilentPrimaryOfSentinel(t *testing.T) {
	t.Parallel()
	g := services.OwnSentinel(t)
	sentinel := g.Sentinels[0]
	report := func(addr string) {
		host, port, _ := net.SplitHostPort(addr)
		sentinel.Do("SENTINEL", "REMOVE", services.Master)
		sentinel.Do("SENTINEL", "MONITOR", services.Master, host, port, 2)
	}
	g.Nodes[1].Freeze()
	report(g.Nodes[1].Addr)
	b, err := asynq.New(hibiken.RedisFailoverClientOpt{
		MasterName: services.Master, SentinelAddrs: []string{sentinel.Addr}, SentinelPassword: g.Password,
		Password: g.Password, TLSConfig: g.TLS.Client, PoolSize: 1,
	}, quiet())
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	short, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if b.Enqueue(short, "queue", messages(1, 1)) == nil {
		t.Fatal("a silent server accepted a message")
	}
	report(g.Nodes[0].Addr)
	poll.Until(t, "the only connection to reach the primary", func() bool { return b.Enqueue(t.Context(), "queue", messages(1, 1)) == nil })
}
