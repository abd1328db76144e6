package services

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill/internal/test/loopback"
	"github.com/waybill-go/waybill/internal/test/poll"
)

// Master is the name under which the Sentinels of OwnSentinel monitor their Redis.
const Master = "main"

// RedisGroup is the servers of one test. They require a password and a client certificate.
type RedisGroup struct {
	URL       string
	Password  string
	TLS       *Certificates
	Nodes     []*RedisNode // the primaries, then their replicas
	Sentinels []*RedisNode

	t testing.TB
}

// RedisNode is a server of a RedisGroup.
type RedisNode struct {
	*Server
	Client *redis.Client
}

// Do runs a command and ends the test if it fails.
func (n *RedisNode) Do(args ...any) any {
	n.t.Helper()
	answer, err := n.Client.Do(n.t.Context(), args...).Result()
	must(n.t, err)
	return answer
}

// Await waits until the answer to a command contains a text.
func (n *RedisNode) Await(text string, args ...any) {
	n.t.Helper()
	poll.Until(n.t, fmt.Sprintf("%q in %v of %s", text, args, n.Addr), func() bool {
		return strings.Contains(fmt.Sprint(n.Client.Do(n.t.Context(), args...).Val()), text)
	})
}

// Addrs returns the addresses of nodes.
func Addrs(nodes []*RedisNode) (addrs []string) {
	for _, n := range nodes {
		addrs = append(addrs, n.Addr)
	}
	return addrs
}

// OwnSentinel starts a primary, a replica and three Sentinels. They need a minute to notice a
// failure, so that a busy machine causes no failover.
func OwnSentinel(t testing.TB) *RedisGroup {
	t.Helper()
	g := &RedisGroup{t: t, Password: random(12), TLS: NewCertificates(t)}
	first := g.start(dataNode)
	g.Nodes = []*RedisNode{first, g.start(dataNode + "replicaof 127.0.0.1 " + first.port())}
	g.Nodes[1].Await("master_link_status:up", "INFO", "replication")
	for range 3 {
		g.Sentinels = append(g.Sentinels, g.start(fmt.Sprintf(`
sentinel monitor %[1]s 127.0.0.1 %[2]s 2
sentinel auth-pass %[1]s %[3]s
sentinel down-after-milliseconds %[1]s 60000
sentinel failover-timeout %[1]s 10000`, Master, first.port(), g.Password), "--sentinel"))
	}
	g.URL = g.url("sentinel", g.Sentinels) + "&master=" + Master
	return g
}

// OwnRedisCluster starts three primaries with one replica each. They need a minute to notice a failure.
func OwnRedisCluster(t testing.TB) *RedisGroup {
	t.Helper()
	const primaries, slots = 3, 16384
	g := &RedisGroup{t: t, Password: random(12), TLS: NewCertificates(t)}
	for i := range 2 * primaries {
		n := g.start(dataNode + "cluster-enabled yes\ntls-cluster yes\ncluster-node-timeout 60000\ncluster-replica-validity-factor 0")
		n.Do("CLUSTER", "SET-CONFIG-EPOCH", i+1)
		if i < primaries {
			must(t, n.Client.ClusterAddSlotsRange(t.Context(), i*slots/primaries, (i+1)*slots/primaries-1).Err())
		}
		for _, other := range g.Nodes {
			n.Do("CLUSTER", "MEET", "127.0.0.1", other.port())
		}
		g.Nodes = append(g.Nodes, n)
	}
	for i, replica := range g.Nodes[primaries:] {
		replica.Await("OK", "CLUSTER", "REPLICATE", g.Nodes[i].Do("CLUSTER", "MYID"))
	}
	for _, replica := range g.Nodes[primaries:] {
		replica.Await("master_link_status:up", "INFO", "replication")
	}
	for _, n := range g.Nodes {
		n.Await("cluster_state:ok", "CLUSTER", "INFO")
	}
	g.URL = g.url("cluster", g.Nodes[:primaries])
	return g
}

// Shard returns the nodes that have a key before any failover.
func (g *RedisGroup) Shard(key string) (primary, replica *RedisNode) {
	i := slices.IndexFunc(g.Nodes, func(n *RedisNode) bool { return n.Client.Exists(g.t.Context(), key).Err() == nil })
	return g.Nodes[i], g.Nodes[i+len(g.Nodes)/2]
}

func (g *RedisGroup) url(kind string, nodes []*RedisNode) string {
	return fmt.Sprintf("rediss-%s://:%s@%s?%s", kind, g.Password, strings.Join(Addrs(nodes), ","), g.TLS.Query())
}

const dataNode = "save \"\"\nrepl-diskless-sync-delay 0\n"

func (g *RedisGroup) start(settings string, args ...string) *RedisNode {
	g.t.Helper()
	s := own(g.t, redisProgram(g.t), nil)
	s.Addr = clusterAddr(g.t)
	config := filepath.Join(s.dir, "redis.conf")
	must(g.t, os.WriteFile(config, fmt.Appendf(nil, `
bind 127.0.0.1
port 0
tls-port %s
tls-ca-cert-file %q
tls-cert-file %q
tls-key-file %q
tls-replication yes
requirepass %s
masterauth %[5]s
%s
`, s.port(), g.TLS.Authority, g.TLS.Certificate, g.TLS.Key, g.Password, settings), 0o600))
	options := redis.Options{Addr: s.Addr, Password: g.Password, TLSConfig: g.TLS.Client, Protocol: 2, ReadTimeout: timeout, DialerRetries: 1}
	s.URL = fmt.Sprintf("rediss://:%s@%s?%s", g.Password, s.Addr, g.TLS.Query())
	s.args, s.stopWith = append([]string{config}, args...), syscall.SIGKILL
	n := &RedisNode{Server: s, Client: redis.NewClient(&options)}
	g.t.Cleanup(func() { n.Client.Close() })
	s.ready = func(string) error { return n.Client.Ping(context.Background()).Err() }
	s.Start()
	return n
}

// clusterAddr returns a free address. Redis 6.2 also needs the port that is 10,000 higher.
func clusterAddr(t testing.TB) string {
	t.Helper()
	for range 100 {
		if bus := 22000 + rand.IntN(4000); loopback.TryReserve(loopback.Addr(bus)) && loopback.TryReserve(loopback.Addr(bus-10000)) {
			return loopback.Addr(bus - 10000)
		}
	}
	t.Fatal("no free port between 12000 and 16000")
	return ""
}
