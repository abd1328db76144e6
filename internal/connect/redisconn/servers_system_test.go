//go:build system || soak

package redisconn

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill/internal/test/fault"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
)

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
		cases[strings.Replace(url, g.Password, g.Password+"x", 1)] = "correct the user and password"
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

// The files begin with another authority. They are replaced one by one, as by a slow renewal.
func TestEachConnectionReadsTheFiles(t *testing.T) {
	t.Parallel()
	sentinel, cluster := services.OwnSentinel(t), services.OwnRedisCluster(t)
	for url, right := range map[string]*services.Certificates{
		sentinel.Nodes[0].URL: sentinel.TLS, sentinel.URL: sentinel.TLS, cluster.URL: cluster.TLS,
	} {
		files := services.NewCertificates(t)
		client := open(t, strings.Replace(url, right.Query(), files.Query(), 1)+"&dial_timeout=1m&read_timeout=1m&max_retries=-1")
		refused := func(want string) {
			t.Helper()
			if err := client.Ping(t.Context()).Err(); err == nil || !strings.Contains(Explain(client, err).Error(), want) {
				t.Fatalf("got %v, want an error with %q", err, want)
			}
		}
		replace := func(path, with string) {
			t.Helper()
			text, err := os.ReadFile(with)
			if err := errors.Join(err, os.WriteFile(path, text, 0o600)); err != nil {
				t.Fatal(err)
			}
		}
		refused("?cacertfile=")
		if err := os.Remove(files.Authority); err != nil {
			t.Fatal(err)
		}
		refused("no such file or directory: correct the file")
		replace(files.Authority, right.Authority)
		replace(files.Certificate, right.Certificate)
		refused("private key does not match public key: correct the file")
		replace(files.Key, right.Key)
		writes(t, client)
	}
}

func setUser(servers []*services.RedisNode, rules string) {
	args := []any{"ACL", "SETUSER", "app"}
	for rule := range strings.FieldsSeq(rules) {
		args = append(args, rule)
	}
	for _, server := range servers {
		server.Do(args...)
	}
}

// The rules are those of docs/backends/asynq.md.
func TestUserWithFewPermissions(t *testing.T) {
	t.Parallel()
	sentinel, cluster := services.OwnSentinel(t), services.OwnRedisCluster(t)
	const sentinelRules = "+sentinel|get-master-addr-by-name +sentinel|sentinels " +
		"&+switch-master &+replica-reconf-done &+slave-reconf-done" // the channel depends on the version of go-redis
	for g, needs := range map[*services.RedisGroup]struct {
		servers        []*services.RedisNode
		command, rules string
	}{
		sentinel: {sentinel.Sentinels, "sentinel", sentinelRules},
		cluster:  {cluster.Nodes, "cluster", "+cluster|slots"},
	} {
		allow := func(rules string) redis.UniversalClient {
			common := "reset resetchannels on >" + g.Password + " ~asynq:* &asynq:* +@all -@dangerous +info "
			setUser(g.Nodes, common)
			setUser(needs.servers, common+rules)
			return open(t, strings.Replace(g.URL, "://:", "://app:", 1)+"&dial_timeout=1m&read_timeout=1m")
		}
		client := allow("-" + needs.command)
		if err := client.Ping(t.Context()).Err(); err == nil || !strings.Contains(Explain(client, err).Error(), "ACL rules") {
			t.Errorf("without %s: got %v, want an error about the ACL rules", needs.command, err)
		}
		if err := allow(needs.rules).Incr(t.Context(), "asynq:key").Err(); err != nil {
			t.Errorf("with %s: %v", needs.rules, err)
		}
	}
	poll.Until(t, "the client listens for a failover", func() bool {
		return slices.ContainsFunc(sentinel.Sentinels, func(s *services.RedisNode) bool {
			return strings.Contains(s.Client.ClientList(t.Context()).Val(), " sub=2 ")
		})
	})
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
		client := NewCluster(&redis.ClusterOptions{
			NewClient: newNode, MaxRedirects: -1, DialTimeout: time.Second,
			ClusterSlots: func(context.Context) ([]redis.ClusterSlot, error) {
				loads.Add(1)
				return []redis.ClusterSlot{{End: 16383, Nodes: []redis.ClusterNode{{Addr: server.Addr}}}}, nil
			},
		})
		defer client.Close()
		if request(client) == nil {
			t.Fatalf("a %s succeeded without a server", name)
		}
		poll.Until(t, "a reload after a "+name, func() bool { return loads.Load() > 1 })
	}
}
