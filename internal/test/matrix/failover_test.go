//go:build matrix

package matrix

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"
	amqp091 "github.com/rabbitmq/amqp091-go"
	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
)

func TestFailover(t *testing.T) {
	t.Run("postgres", postgresFailovers)
	t.Run("mysql", mysqlFailovers)
	t.Run("sentinel", sentinelFailovers)
	t.Run("cluster", clusterFailovers)
	t.Run("rabbitmq", rabbitFailovers)
}

// detection is the time in milliseconds after which Redis considers a node failed.
const detection = 3000

func postgresFailovers(t *testing.T) {
	use(t, newestPostgres, newestRedis, rabbitMQ)
	cache, broker := services.OwnRedis(t).URL, services.OwnRabbitMQ(t).URL
	connection, err := hibiken.ParseRedisURI(cache)
	must(t, err)
	for name, fail := range map[string]func(primary, standby *services.Server){
		"killed": func(primary, _ *services.Server) { primary.Crash() },
		"frozen": func(primary, _ *services.Server) { primary.Freeze() },
		"read-only": func(primary, _ *services.Server) {
			primary.Exec("ALTER SYSTEM SET default_transaction_read_only = on", "SELECT pg_reload_conf()")
		},
		"lagging": func(primary, standby *services.Server) {
			standby.Exec("ALTER SYSTEM SET primary_conninfo = ''", "SELECT pg_reload_conf()")
			time.Sleep(2 * time.Second) // the commits of this time are lost
			primary.Crash()
		},
	} {
		t.Run(name, func(t *testing.T) {
			primary := startPostgres(t)
			standby, both := services.OwnStandby(t, primary)
			failOver(t, standby.URL, []*program{
				commands(t, "Asynq", both, cache), commands(t, "River", both, "river:"),
				commands(t, "RabbitMQ", both, broker), commands(t, "local", both, "local:"),
				goRiver(t, both), asynqOutbox(t, both, connection), rabbitOutbox(t, both, broker, broker, broker),
			}, func() {
				fail(primary, standby)
				standby.Exec("SELECT pg_promote()")
			})
		})
	}
}

func sentinelFailovers(t *testing.T) {
	use(t, newestRedis, newestPostgres)
	database := startPostgres(t).URL
	for name, fail := range map[string]func(*services.RedisGroup){
		"killed":  func(g *services.RedisGroup) { g.Nodes[0].Kill(); g.Sentinels[0].Kill() },
		"frozen":  func(g *services.RedisGroup) { g.Nodes[0].Freeze(); g.Sentinels[0].Freeze() },
		"planned": func(g *services.RedisGroup) { g.Sentinels[0].Await("OK", "SENTINEL", "FAILOVER", services.Master) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := services.OwnSentinel(t)
			for _, sentinel := range g.Sentinels {
				sentinel.Await("slaves=1,sentinels=3", "INFO", "sentinel")
				sentinel.Do("SENTINEL", "SET", services.Master, "down-after-milliseconds", detection)
			}
			connection := hibiken.RedisFailoverClientOpt{
				MasterName: services.Master, SentinelAddrs: services.Addrs(g.Sentinels),
				SentinelPassword: g.Password, Password: g.Password, TLSConfig: g.TLS.Client,
			}
			programs := []*program{commands(t, "Asynq", database, g.URL), goAsynq(t, database, connection)}
			if name != "frozen" { // Asynq's own server can stay with a silent Sentinel
				programs = append(programs, asynqOutbox(t, database, connection))
			}
			failOver(t, database, programs, func() {
				fail(g)
				for _, sentinel := range g.Sentinels[1:] {
					sentinel.Await(strings.Replace(g.Nodes[1].Addr, ":", " ", 1), "SENTINEL", "GET-MASTER-ADDR-BY-NAME", services.Master)
				}
			})
		})
	}
}

func clusterFailovers(t *testing.T) {
	use(t, newestRedis, newestPostgres)
	database := startPostgres(t).URL
	for name, fail := range map[string]func(primary, replica *services.RedisNode){
		"killed":  func(primary, _ *services.RedisNode) { primary.Kill() },
		"frozen":  func(primary, _ *services.RedisNode) { primary.Freeze() },
		"planned": func(_, replica *services.RedisNode) { replica.Do("CLUSTER", "FAILOVER") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := services.OwnRedisCluster(t)
			for _, node := range g.Nodes {
				node.Do("CONFIG", "SET", "cluster-node-timeout", detection)
			}
			connection := hibiken.RedisClusterClientOpt{Addrs: services.Addrs(g.Nodes), Password: g.Password, TLSConfig: g.TLS.Client}
			programs := []*program{commands(t, "Asynq", database, g.URL), goAsynq(t, database, connection), asynqOutbox(t, database, connection)}
			primary, replica := g.Nodes[0], g.Nodes[3]
			for _, p := range programs {
				moveQueue(t, g, p.queue(), primary)
			}
			failOver(t, database, programs, func() {
				fail(primary, replica)
				replica.Await("role:master", "INFO", "replication")
				for _, node := range g.Nodes[1:] {
					node.Await("cluster_state:ok", "CLUSTER", "INFO")
				}
			})
		})
	}
}

// moveQueue moves the slot of an empty queue to a node.
func moveQueue(t *testing.T, g *services.RedisGroup, queue string, to *services.RedisNode) {
	slot, id := to.Do("CLUSTER", "KEYSLOT", queue), to.Do("CLUSTER", "MYID")
	if err := to.Client.Exists(t.Context(), queue).Err(); !redis.HasErrorPrefix(err, "MOVED") {
		must(t, err)
		return
	}
	from, _ := g.Shard(queue)
	to.Do("CLUSTER", "SETSLOT", slot, "IMPORTING", from.Do("CLUSTER", "MYID"))
	to.Do("CLUSTER", "SETSLOT", slot, "NODE", id)
	for _, node := range g.Nodes[1:] {
		poll.Until(t, "the new place of "+queue, func() bool {
			return strings.HasSuffix(fmt.Sprint(node.Client.Exists(t.Context(), queue).Err()), to.Addr)
		})
	}
}

// The first node leads all queues, and fails.
func rabbitFailovers(t *testing.T) {
	use(t, rabbitMQ, newestPostgres)
	database, first := startPostgres(t).URL, services.OwnRabbitMQ(t)
	second, third := first.AddNode(), first.AddNode()
	var down bool
	for name, fail := range map[string]func(){"killed": first.Kill, "frozen": first.Freeze} {
		if down {
			first.Start()
			down = false
		}
		t.Run(name, func(t *testing.T) {
			hosts := []string{first.Addr, second.Addr, third.Addr}
			var programs []*program
			for i := range hosts { // in some order, each kind of connection is to the first node
				all := strings.Replace(first.URL, first.Addr, strings.Join(slices.Concat(hosts[i:], hosts[:i]), ","), 1)
				declareAt(t, first.URL, fmt.Sprintf("shop%d-default", namespaces.Load()+1))
				programs = append(programs, commands(t, "RabbitMQ", database, all), rabbitOutbox(t, database, all, first.URL, third.URL))
			}
			declareAt(t, first.URL, name)
			defer func() { first.Kill(); down = true }()
			failOver(t, database, programs, func() {
				fail()
				poll.Until(t, "a message through each other node", func() bool { return carries(second.URL, name) && carries(third.URL, name) })
			})
		})
	}
}

func dial(t *testing.T, node string) (*amqp091.Connection, *amqp091.Channel) {
	conn, err := amqp091.Dial(node)
	must(t, err)
	channel, err := conn.Channel()
	must(t, err)
	return conn, channel
}

var quorum = amqp091.Table{amqp091.QueueTypeArg: "quorum"}

// declareAt declares a queue with its leader on a node.
func declareAt(t *testing.T, node, queue string) {
	conn, channel := dial(t, node)
	defer conn.Close()
	_, err := channel.QueueDeclare(queue, true, false, false, false, quorum)
	must(t, err)
}

// carries is the control without Waybill. It reports whether a new client can declare a queue
// and gets a confirm, within a second.
func carries(node, queue string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	conn, err := amqp091.DialConfig(node, amqp091.Config{Dial: func(network, address string) (net.Conn, error) {
		socket, err := net.Dial(network, address)
		if err == nil {
			context.AfterFunc(ctx, func() { socket.Close() })
		}
		return socket, err
	}})
	if err != nil {
		return false
	}
	channel, err := conn.Channel()
	if err != nil || channel.Confirm(false) != nil {
		return false
	}
	if _, err := channel.QueueDeclare(queue, true, false, false, false, quorum); err != nil {
		return false
	}
	confirm, err := channel.PublishWithDeferredConfirm("", queue, true, false, amqp091.Publishing{})
	return err == nil && confirm.Wait()
}
