//go:build matrix

package matrix

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/backend/river"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/declare"
	"github.com/waybill-go/waybill/internal/test/loopback"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
)

// runLease is above the limit, so that its expiry cannot hide a late delivery. Queue leases have their default.
const runLease = limit + 5*time.Second

type order struct{ Number int }

// program is one way to use Waybill, in its own namespace.
type program struct {
	ledger
	t               *testing.T
	name, namespace string
	pool            *pgxpool.Pool                               // nil on MySQL
	prefix          string                                      // of tables
	place           func(ctx context.Context, number int) error // commits an order and its event
	store           store.Store
	registry        *waybill.Registry
	fire            func(ctx context.Context, tx waybill.Tx, number int) error
	log             *slog.Logger
	logPath         string
	mayWait         time.Duration               // how long a single event may take beyond the limit
	enough          int                         // events before and after a failover
	mayStall        time.Duration               // how long the load may wait for its own connections
	processes       map[string]*process.Process // by the address of /readyz
}

var namespaces atomic.Int64

func newProgram(t *testing.T, name, database string) *program {
	p := &program{
		t: t, name: name, namespace: fmt.Sprint("shop", namespaces.Add(1)), registry: waybill.NewRegistry("shop"), enough: enough,
		ledger: ledger{received: map[int]time.Time{}}, logPath: filepath.Join(t.TempDir(), "log"), processes: map[string]*process.Process{},
	}
	file, err := os.Create(p.logPath)
	must(t, err)
	t.Cleanup(func() { file.Close() })
	p.log = slog.New(slog.NewTextHandler(file, nil))
	waybill.Declare[order](p.registry, "order.placed")
	if isMySQL(database) {
		p.openMySQL(database)
	} else {
		p.openPostgres(database)
	}
	p.fire = func(ctx context.Context, tx waybill.Tx, number int) error {
		_, err := p.store.Fire(ctx, tx, order{number})
		return err
	}
	return p
}

func (p *program) openPostgres(database string) {
	t := p.t
	config, err := pgxpool.ParseConfig(database + "&pool_max_conns=8")
	must(t, err)
	postgres.FollowPrimary(config)
	p.pool, err = pgxpool.NewWithConfig(t.Context(), config)
	must(t, err)
	t.Cleanup(p.pool.Close)
	options := postgres.Options{Namespace: p.namespace, Logger: p.log}
	_, err = postgres.Migrate(t.Context(), p.pool, options)
	must(t, err)
	p.prefix = p.namespace + "."
	_, err = p.pool.Exec(t.Context(), "CREATE TABLE "+p.prefix+"orders (number int)")
	must(t, err)
	p.store, err = postgres.Open(t.Context(), p.pool, p.registry, options)
	must(t, err)
	p.place = func(ctx context.Context, number int) error {
		return pgx.BeginFunc(ctx, p.pool, func(tx pgx.Tx) error {
			if err := p.fire(ctx, tx, number); err != nil {
				return err
			}
			_, err := tx.Exec(ctx, "INSERT INTO "+p.prefix+"orders VALUES ($1)", number)
			return err
		})
	}
}

func (p *program) queue() string { return p.namespace + "-default" }

// run calls f until the end of the test.
func (p *program) run(f func(context.Context) error) {
	var running sync.WaitGroup
	p.t.Cleanup(running.Wait)
	running.Go(func() {
		if err := f(p.t.Context()); p.t.Context().Err() == nil {
			p.t.Errorf("%s has ended: %v", p.name, err)
		}
	})
}

func (p *program) ready() bool {
	for addr := range p.processes {
		response, err := (&http.Client{Timeout: limit}).Get("http://" + addr + "/readyz")
		if err != nil || response.Body.Close() != nil || response.StatusCode != http.StatusOK {
			return false
		}
	}
	return true
}

func (p *program) logs() string {
	end := func(text string) string { return text[max(0, len(text)-5000):] + "\n" }
	own, _ := os.ReadFile(p.logPath)
	text := end(string(own))
	for _, process := range p.processes {
		text += end(process.Log())
	}
	return text
}

// commands runs a relay and a worker as processes, with an HTTP receiver.
func commands(t *testing.T, name, database, queue string) *program {
	p := newProgram(t, "commands, "+name, database)
	destination := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var o order
		if json.NewDecoder(r.Body).Decode(&o) == nil {
			p.receive(o.Number)
		}
	}))
	t.Cleanup(destination.Close)
	receivers := filepath.Join(t.TempDir(), "receivers.yaml")
	must(t, os.WriteFile(receivers, fmt.Appendf(nil, "service: shop\nreceivers: [{key: ship, event: '*', lease: %s, http: '%s'}]", runLease, destination.URL), 0o600))
	must(t, declare.Load(p.registry, receivers))
	start := func(args ...string) *process.Process {
		cmd := exec.Command(os.Args[0])
		cmd.Args = append([]string{"bridge", "--namespace", p.namespace, "--receivers", receivers}, args...)
		cmd.Env = []string{"WAYBILL_STORE=" + database, "WAYBILL_BACKEND=" + queue}
		started, err := process.Start(cmd)
		must(t, err)
		t.Cleanup(started.Kill)
		return started
	}
	if migrate := start("migrate"); !migrate.Wait(time.Minute) || migrate.Status() != 0 {
		t.Fatalf("migrate: %s", migrate.Log())
	}
	roles := []string{"worker", "relay"}
	if queue == "local:" {
		roles = []string{"run"}
	}
	for _, role := range roles {
		addr, err := loopback.Reserve()
		must(t, err)
		p.processes[addr] = start(role, "--admin", addr)
		poll.Until(t, "a ready "+role, func() bool {
			if !p.processes[addr].Running() {
				t.Fatalf("%s has ended: %s", role, p.logs())
			}
			return p.ready()
		})
	}
	return p
}

func (p *program) runBridge(queue backend.TaskBackend) *program {
	waybill.On(p.registry, "ship", func(_ context.Context, o order) error { p.receive(o.Number); return nil }, waybill.Options{Lease: runLease})
	p.run(func(ctx context.Context) error { return bridge.Run(ctx, p.store, queue, bridge.Options{Logger: p.log}) })
	return p
}

func goRiver(t *testing.T, database string) *program {
	p := newProgram(t, "Go, River", database)
	_, err := river.Migrate(t.Context(), p.pool, river.Options{Logger: p.log})
	must(t, err)
	queue, err := river.Open(t.Context(), p.pool, river.Options{Logger: p.log})
	must(t, err)
	return p.runBridge(queue)
}

func goAsynq(t *testing.T, database string, connection hibiken.RedisConnOpt) *program {
	p := newProgram(t, "Go, Asynq", database)
	queue, err := asynq.New(connection, asynq.Options{Logger: p.log})
	must(t, err)
	t.Cleanup(func() { queue.Close() })
	return p.runBridge(queue)
}

func asynqOutbox(t *testing.T, database string, connection hibiken.RedisConnOpt) *program {
	p := newProgram(t, "Outbox, Asynq", database)
	config := hibiken.Config{Concurrency: 10, Queues: map[string]int{p.queue(): 1}, LogLevel: hibiken.FatalLevel}
	outbox, err := asynq.NewOutbox(p.store, connection, config, asynq.OutboxOptions{Logger: p.log, Lease: runLease})
	must(t, err)
	p.fire = func(ctx context.Context, tx waybill.Tx, number int) error {
		_, err := outbox.Enqueue(ctx, tx, hibiken.NewTask("ship", fmt.Append(nil, number)), hibiken.Queue(p.queue()))
		return err
	}
	server := hibiken.NewServer(connection, config)
	must(t, server.Start(outbox.Handler(hibiken.HandlerFunc(func(_ context.Context, task *hibiken.Task) error {
		p.receiveText(task.Payload())
		return nil
	}))))
	t.Cleanup(server.Shutdown)
	p.run(outbox.Run)
	return p
}

// rabbitOutbox declares its queue at the node leader, and reads it at the node survivor.
func rabbitOutbox(t *testing.T, database, all, leader, survivor string) *program {
	p := newProgram(t, "Outbox, RabbitMQ", database)
	declareAt(t, leader, p.queue())
	conn, channel := dial(t, survivor)
	t.Cleanup(func() { conn.Close() })
	messages, err := channel.Consume(p.queue(), "", false, false, false, false, nil)
	must(t, err)
	go func() {
		for message := range messages {
			p.receiveText(message.Body)
			_ = message.Ack(false)
		}
	}()
	outbox, err := amqp.NewOutbox(p.store, all, amqp.OutboxOptions{Logger: p.log})
	must(t, err)
	p.fire = func(ctx context.Context, tx waybill.Tx, number int) error {
		return outbox.Publish(ctx, tx, "", p.queue(), true, false, amqp091.Publishing{Body: fmt.Append(nil, number)})
	}
	p.run(outbox.Run)
	return p
}

func (p *program) receiveText(body []byte) {
	if number, err := strconv.Atoi(string(body)); err == nil {
		p.receive(number)
	}
}
