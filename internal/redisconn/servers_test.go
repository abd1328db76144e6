package redisconn

import (
	"context"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"

	"github.com/waybill-go/waybill/internal/test/fault"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
)

func TestMain(m *testing.M) {
	logging.Disable()
	m.Run()
}

func open(t *testing.T, url string) redis.UniversalClient {
	t.Helper()
	client, err := Open(url)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	return client
}

func writes(t *testing.T, client redis.UniversalClient) {
	t.Helper()
	poll.Until(t, "a write", func() bool { return client.Incr(t.Context(), "key").Err() == nil })
}

func TestRemedies(t *testing.T) {
	t.Parallel()
	g, other := services.OwnSentinel(t), services.NewCertificates(t)
	node := g.Nodes[0].URL
	cases := map[string]string{
		g.URL + "x":               `no master "mainx"`,
		g.URL + "&password=wrong": "that Sentinel reports: WRONGPASS",
		strings.Replace(node, "rediss", "rediss-cluster", 1): "for a single server",
	}
	for _, url := range []string{node, g.URL} {
		writes(t, open(t, url))
		cases[strings.Replace(url, g.TLS.Query(), other.Query(), 1)] = "?cacertfile="
		cases[strings.Replace(url, g.TLS.Query(), "cacertfile="+g.TLS.Authority, 1)] = "?certfile="
		cases[strings.Replace(url, g.Password, g.Password+"x", 1)] = "correct user and password"
		cases[url+"&server_name_indication=other"] = "correct the host"
	}
	for url, want := range cases {
		client := open(t, url+"&dial_timeout=1m&read_timeout=1m&max_retries=-1")
		err := client.Ping(t.Context()).Err()
		if err == nil {
			t.Fatalf("no error, want %q", want)
		}
		if text := Explain(client, err).Error(); !strings.Contains(text, want) || strings.Contains(text, g.Password) || strings.Contains(text, "\n") {
			t.Errorf("%s\nwant one line with %q and no password", text, want)
		}
	}
}

func TestRenewedCertificate(t *testing.T) {
	t.Parallel()
	g, files := services.OwnSentinel(t), services.NewCertificates(t)
	files.Authority = g.TLS.Authority
	client := open(t, strings.Replace(g.Nodes[0].URL, g.TLS.Query(), files.Query(), 1))
	if client.Ping(t.Context()).Err() == nil {
		t.Fatal("Redis accepts the certificate of another authority")
	}
	for from, to := range map[string]string{g.TLS.Certificate: files.Certificate, g.TLS.Key: files.Key} {
		if err := os.Rename(from, to); err != nil {
			t.Fatal(err)
		}
	}
	writes(t, client)
}

func TestSentinelInUseFallsSilent(t *testing.T) {
	t.Parallel()
	g := services.OwnSentinel(t)
	used, spare := fault.NewProxy(t, g.Sentinels[0].Addr), fault.NewProxy(t, g.Sentinels[1].Addr)
	spare.Cut()
	client := open(t, strings.Replace(g.URL, strings.Join(services.Addrs(g.Sentinels), ","), used.Addr()+","+spare.Addr(), 1))
	writes(t, client)
	spare.Restore()
	used.Hold()
	g.Nodes[0].Do("CLIENT", "KILL", "TYPE", "normal")
	writes(t, client)
}

// After one failed request, the client must read the slots without another request.
func TestFailedNodeCausesReload(t *testing.T) {
	t.Parallel()
	server := services.OwnRedis(t)
	server.Kill()
	for name, request := range map[string]func(*redis.ClusterClient) error{
		"command": func(c *redis.ClusterClient) error { return c.Incr(t.Context(), "key").Err() },
		"pipeline": func(c *redis.ClusterClient) error {
			_, err := c.Pipelined(t.Context(), func(p redis.Pipeliner) error { return p.Incr(t.Context(), "key").Err() })
			return err
		},
	} {
		var loads atomic.Int64
		client := redis.NewClusterClient(&redis.ClusterOptions{
			NewClient: newNode, MaxRedirects: -1, DialTimeout: time.Second,
			ClusterSlots: func(context.Context) ([]redis.ClusterSlot, error) {
				loads.Add(1)
				return []redis.ClusterSlot{{End: 16383, Nodes: []redis.ClusterNode{{Addr: server.Addr}}}}, nil
			},
		})
		defer client.Close()
		FollowCluster(client)
		if request(client) == nil {
			t.Fatalf("a %s succeeded without a server", name)
		}
		poll.Until(t, "a reload after a "+name, func() bool { return loads.Load() > 1 })
	}
}
