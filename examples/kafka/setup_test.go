//go:build system || soak

package main

import (
	"context"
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
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store/postgres"
)

var clients = []string{"franz-go", "kafka-go"}

func TestMain(m *testing.M) {
	if os.Args[0] == "replica" {
		main()
		return
	}
	m.Run()
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// testBundle has a database with the old table, and franz-go's in-process broker.
type testBundle struct {
	testing.TB
	url, broker string
	pool        *pgxpool.Pool
	store       *postgres.Store // only fires
	down        atomic.Bool     // the broker drops all connections, even before an answer
}

func setup(t testing.TB) *testBundle {
	b := &testBundle{TB: t, url: services.Migrated(t)}
	config := must(pgxpool.ParseConfig(b.url))
	config.MaxConns = 16
	b.pool = must(pgxpool.NewWithConfig(context.Background(), config))
	t.Cleanup(b.pool.Close)
	b.exec(`CREATE TABLE outbox (id bigserial PRIMARY KEY, topic text, key bytea, value bytea, sent_at timestamptz);
		CREATE INDEX ON outbox (id) WHERE sent_at IS NULL`)
	reg := waybill.NewRegistry()
	declareOutbox(reg, nil)
	b.store = must(postgres.Open(t.Context(), b.pool, reg))
	cluster := must(kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(4, *topic),
		kfake.ListenFn(func(network, _ string) (net.Listener, error) {
			inner, err := net.Listen(network, "127.0.0.1:0")
			return listener{inner, &b.down}, err
		})))
	t.Cleanup(cluster.Close)
	b.broker = cluster.ListenAddrs()[0]
	return b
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

func (b *testBundle) start(client string) *process.Process {
	cmd := exec.Command(os.Args[0])
	cmd.Args = []string{"replica", "-move", "-client", client, "-broker", b.broker}
	cmd.Env = append(os.Environ(), "DATABASE_URL="+b.url)
	p := must(process.Start(cmd))
	b.Cleanup(func() {
		p.Kill()
		if log := p.Log(); b.Failed() {
			b.Log(log[max(0, len(log)-1500):])
		}
	})
	return p
}

// published returns all records of the topic. It finds their end by adding a mark to each partition.
func (b *testBundle) published() (records []*kgo.Record) {
	ctx, cancel := context.WithTimeout(b.Context(), time.Minute)
	defer cancel()
	reader := must(kgo.NewClient(kgo.SeedBrokers(b.broker), kgo.ConsumeTopics(*topic), kgo.RecordPartitioner(kgo.ManualPartitioner())))
	defer reader.Close()
	open := int32(4)
	for partition := range open {
		must(reader.ProduceSync(ctx, &kgo.Record{Topic: *topic, Partition: partition}).First())
	}
	for open > 0 {
		fetched := reader.PollFetches(ctx)
		for _, r := range must(fetched.Records(), fetched.Err()) {
			if r.Key == nil {
				open--
			} else {
				records = append(records, r)
			}
		}
	}
	return records
}
