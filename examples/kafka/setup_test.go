//go:build system || soak

package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"os"
	"os/exec"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store/postgres"
)

var clients = []string{"franz-go", "kafka-go"}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

const (
	partitions   = 6
	missingTopic = "missing"
)

// testBundle has a database with the old table, and franz-go's in-process broker.
type testBundle struct {
	testing.TB
	client, program string // of the replicas
	url, broker     string
	pool            *pgxpool.Pool
	store           *postgres.Store // only fires
	cluster         *kfake.Cluster
	down            atomic.Bool // the broker drops all connections, even before an answer
}

func setup(t testing.TB, client string) *testBundle {
	b := &testBundle{TB: t, client: client, url: services.Migrated(t)}
	config := must(pgxpool.ParseConfig(b.url))
	config.MaxConns = 16
	b.pool = must(pgxpool.NewWithConfig(context.Background(), config))
	t.Cleanup(b.pool.Close)
	b.exec(`CREATE TABLE outbox (id bigserial PRIMARY KEY, topic text, key bytea, value bytea, sent_at timestamptz);
		CREATE INDEX ON outbox (id) WHERE sent_at IS NULL`)
	b.cluster = must(kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(partitions, *topic),
		kfake.ListenFn(func(network, _ string) (net.Listener, error) {
			inner, err := net.Listen(network, "127.0.0.1:0")
			return listener{inner, &b.down}, err
		})))
	t.Cleanup(b.cluster.Close)
	b.broker = b.cluster.ListenAddrs()[0]
	kafka := must(connect(client, b.broker))
	t.Cleanup(kafka.Close)
	b.store = b.open(sharder(kafka))
	return b
}

// eachClient runs a test with the oldest and the newest version of both clients.
func eachClient(t *testing.T, test func(b *testBundle)) {
	t.Parallel()
	for _, client := range clients {
		withVersion(t, client, oldest, test)
		withVersion(t, client, newest, test)
	}
}

func withVersion(t *testing.T, client string, p program, test func(b *testBundle)) {
	t.Run(client+"/"+p.name, func(t *testing.T) {
		t.Parallel()
		program := p.build()
		b := setup(t, client)
		b.program = program
		test(b)
	})
}

func (b *testBundle) open(shard func(Message) string) *postgres.Store {
	reg := waybill.NewRegistry("shop")
	declareOutbox(reg, shard, nil)
	return must(postgres.Open(b.Context(), b.pool, reg))
}

// fire commits the messages with the numbers from first up to but not including end.
func (b *testBundle) fire(first, end int, message func(n int) Message) {
	var messages []any
	for n := first; n < end; n++ {
		messages = append(messages, message(n))
	}
	must(b.store.FireAll(b.Context(), messages...))
}

// awaitPending waits until only so many messages are unpublished.
func (b *testBundle) awaitPending(n int) {
	b.Helper()
	poll.Until(b, fmt.Sprint("a backlog of ", n), func() bool {
		time.Sleep(100 * time.Millisecond)
		return b.count(`waybill.delivery`) <= n
	})
}

type listener struct {
	net.Listener
	down *atomic.Bool
}

func (l listener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return connection{conn, l.down}, err
}

type connection struct {
	net.Conn
	down *atomic.Bool
}

func (c connection) Write(answer []byte) (int, error) {
	if c.down.Load() {
		c.Close()
	}
	return c.Conn.Write(answer)
}

func (b *testBundle) exec(sql string, args ...any) { must(b.pool.Exec(b.Context(), sql, args...)) }

func (b *testBundle) count(from string, args ...any) (n int) {
	must(0, b.pool.QueryRow(b.Context(), `SELECT count(*) FROM `+from, args...).Scan(&n))
	return n
}

func (b *testBundle) start(args ...string) *process.Process {
	return b.run(b.replica(b.program, args...))
}

func (b *testBundle) replica(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, append(args, "-move", "-client", b.client, "-broker", b.broker)...)
	cmd.Env = append(os.Environ(), "DATABASE_URL="+b.url+"&pool_max_conns=8")
	return cmd
}

func (b *testBundle) run(cmd *exec.Cmd) *process.Process {
	p := must(process.Start(cmd))
	b.Cleanup(func() {
		p.Kill()
		if log := p.Log(); b.Failed() {
			b.Log(log[max(0, len(log)-1500):])
		}
	})
	return p
}

// published returns all records of a topic. It finds their end by adding a mark to each partition.
func (b *testBundle) published(topic string) (records []*kgo.Record) {
	ctx, cancel := context.WithTimeout(b.Context(), time.Minute)
	defer cancel()
	reader := must(kgo.NewClient(kgo.SeedBrokers(b.broker), kgo.ConsumeTopics(topic), kgo.RecordPartitioner(kgo.ManualPartitioner())))
	defer reader.Close()
	open, mark := int32(partitions), rand.Text() // earlier calls have left their marks too
	for partition := range open {
		must(reader.ProduceSync(ctx, &kgo.Record{Topic: topic, Partition: partition, Value: []byte(mark)}).First())
	}
	for open > 0 {
		fetched := reader.PollFetches(ctx)
		for _, r := range must(fetched.Records(), fetched.Err()) {
			if string(r.Value) == mark {
				open--
			} else if len(r.Headers) > 0 {
				records = append(records, r)
			}
		}
	}
	return records
}
