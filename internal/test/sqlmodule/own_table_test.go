//go:build system || soak

package sqlmodule_test

import (
	"context"
	"database/sql"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/pressly/goose/v3"
	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	waybillamqp "github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store/postgres"
)

func runOutbox(outbox *waybillamqp.Outbox) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	return outbox.Run(ctx)
}

func moveOldRows(ctx context.Context, db *postgres.DB, outbox *waybillamqp.Outbox, idOf func(string) string) error {
	const take = `WITH moved AS (DELETE FROM outbox WHERE sent_at IS NULL RETURNING *)
		SELECT id::text, routing_key, body FROM moved ORDER BY moved.id`
	type row struct {
		ID, Key string
		Body    []byte
	}
	return db.InTx(ctx, func(ctx context.Context) error {
		rows, _ := db.Query(ctx, take) // CollectRows returns the error
		unsent, err := pgx.CollectRows(rows, pgx.RowToStructByPos[row])
		if err != nil {
			return err
		}
		for _, old := range unsent {
			message := amqp091.Publishing{MessageId: idOf(old.ID), ContentType: "application/json", Body: old.Body}
			if err := outbox.PublishWithContext(ctx, "orders", old.Key, false, false, message); err != nil {
				return err
			}
		}
		return nil
	})
}

// rowID is the MessageId of a poller that has used the ids of its rows.
func rowID(id string) string { return id }

// Two services have the same row ids, and their pollers have sent the first five rows without marking them.
func TestOldRowsOfTwoServices(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		idOf        func(string) string
		ids, events int
	}{
		"pollers with ids":    {rowID, 20, 40},
		"pollers without ids": {func(string) string { return "" }, 40, 50}, // nobody can recognize those copies
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			check := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			ctx, stop := context.WithCancel(t.Context())
			broker := services.RabbitMQ(t)
			conn := must(amqp091.Dial(broker))
			defer conn.Close()
			channel := must(conn.Channel())
			check(channel.ExchangeDeclare("orders", "topic", true, false, false, false, nil))
			must(channel.QueueDeclare("placed", true, false, false, false, nil))
			check(channel.QueueBind("placed", "#", "orders", false, nil))
			open := func() (*pgxpool.Pool, *postgres.Store) {
				pool := services.Pool(t, services.Postgres(t))
				must(postgres.Migrate(ctx, pool))
				return pool, must(postgres.Open(ctx, pool, waybill.NewRegistry("shop"), postgres.Options{Timeout: time.Minute}))
			}
			var running sync.WaitGroup
			defer running.Wait()
			defer stop()
			for _, service := range []string{"shop", "warehouse"} {
				pool, st := open()
				must(pool.Exec(ctx, `CREATE TABLE outbox AS SELECT id, 'order.placed' AS routing_key,
					to_jsonb('`+service+` ' || id) AS body, NULL::timestamptz AS sent_at FROM generate_series(1, 20) AS id`))
				for id := 1; id <= 5; id++ {
					sent := amqp091.Publishing{MessageId: c.idOf(fmt.Sprint(id)), Body: fmt.Appendf(nil, `"%s %d"`, service, id)}
					check(channel.Publish("orders", "order.placed", false, false, sent))
				}
				outbox := must(waybillamqp.NewOutbox(st, broker))
				check(moveOldRows(ctx, postgres.NewDB(pool), outbox, c.idOf))
				running.Go(func() { _ = outbox.Run(ctx) })
				poll.Until(t, "the rows are published", func() (done bool) {
					check(pool.QueryRow(ctx, "SELECT count(*) = 0 FROM waybill.delivery").Scan(&done))
					return done
				})
			}
			check(channel.Publish("orders", "last", false, false, amqp091.Publishing{Body: []byte("null")}))
			pool, st := open()
			ids := map[string]bool{}
			inbox := must(waybillamqp.NewInbox(st, broker, "placed", func(message amqp091.Delivery) (any, error) {
				ids[message.MessageId] = true
				return waybill.Event{Name: message.RoutingKey, Payload: message.Body}, nil
			}))
			running.Go(func() { _ = inbox.Run(ctx) })
			var last, events int
			poll.Until(t, "the last message is stored", func() bool {
				const count = "SELECT count(*) FILTER (WHERE name = 'last'), count(*) FILTER (WHERE name <> 'last') FROM waybill.event"
				check(pool.QueryRow(ctx, count).Scan(&last, &events))
				return last > 0
			})
			stop()
			running.Wait()
			delete(ids, "")
			if len(ids) != c.ids || events != c.events {
				t.Errorf("%d different ids and %d events, want %d and %d", len(ids), events, c.ids, c.events)
			}
		})
	}
}

// asPublisher is a variable that makes TestReplaceOwnTable run the Outbox, in a second process.
const asPublisher = "WAYBILL_TEST_AS_PUBLISHER"

// TestReplaceOwnTable follows the steps of docs/rabbitmq-outbox.md, and counts the tables and connections.
func TestReplaceOwnTable(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	open := func(database, broker string) (*pgxpool.Pool, *waybillamqp.Outbox) {
		pool := must(pgxpool.New(ctx, database))
		t.Cleanup(pool.Close)
		st := must(postgres.Open(ctx, pool, waybill.NewRegistry("shop"), postgres.Options{Timeout: time.Minute}))
		return pool, must(waybillamqp.NewOutbox(st, broker))
	}
	if os.Getenv(asPublisher) != "" {
		_, outbox := open(os.Getenv("DATABASE_URL"), os.Getenv("RABBITMQ_URL"))
		check(runOutbox(outbox))
		return
	}

	section := ownTableSection(t)
	database, broker := services.Postgres(t), services.RabbitMQ(t)
	db := must(sql.Open("postgres", database))
	defer db.Close()
	must(db.Exec(`CREATE TABLE outbox (id bigserial PRIMARY KEY, routing_key text, body jsonb, sent_at timestamptz);
		INSERT INTO outbox (routing_key, body) SELECT 'order.placed', to_jsonb(n) FROM generate_series(1, 12) AS n;
		UPDATE outbox SET sent_at = now() WHERE id <= 2`))
	migrateWithGoose(t, db)
	count := func(query string) (n int) {
		check(db.QueryRow("SELECT count(*) FROM " + query).Scan(&n))
		return n
	}
	expectText := func(page, format string, args ...any) {
		t.Helper()
		if text := fmt.Sprintf(format, args...); !strings.Contains(strings.Join(strings.Fields(page), " "), text) {
			t.Errorf("the page does not say %q", text)
		}
	}
	expectText(string(must(os.ReadFile("../../../README.md"))), "adds %d tables", count("pg_tables WHERE schemaname = 'waybill'"))

	conn := must(amqp091.Dial(broker))
	defer conn.Close()
	channel := must(conn.Channel())
	check(channel.ExchangeDeclare("orders", "topic", true, false, false, false, nil))
	must(channel.QueueDeclare("placed", true, false, false, false, nil))
	check(channel.QueueBind("placed", "order.placed", "orders", false, nil))

	proxy, toBroker := countingProxy(t, broker)
	pool, outbox := open(database+"&pool_max_conns=1&application_name=web", proxy)
	must(db.Exec("INSERT INTO outbox (id, routing_key, body) VALUES (13, repeat('k', 256), '13')"))
	if moveOldRows(ctx, postgres.NewDB(pool), outbox, rowID) == nil || count("outbox") != 13 || count("waybill.delivery") != 0 {
		t.Fatal("a row that Publish refuses must leave both tables as they were")
	}
	must(db.Exec("DELETE FROM outbox WHERE id = 13"))
	for range 2 { // the second call finds nothing
		check(moveOldRows(ctx, postgres.NewDB(pool), outbox, rowID))
	}
	if unsent, moved := count("outbox WHERE sent_at IS NULL"), count("waybill.delivery"); unsent != 0 || moved != 10 {
		t.Fatalf("%d rows are left and %d are moved, want 0 and 10", unsent, moved)
	}
	must(db.Exec("DROP TABLE outbox"))
	check(pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
		return outbox.Publish(ctx, tx, "orders", "order.placed", false, false, amqp091.Publishing{Body: []byte("13")})
	}))
	const sessions = "pg_stat_activity WHERE datname = current_database() AND application_name = "
	poll.Until(t, "Publish has only the pool", func() bool { return count(sessions+"'web'") == 1 && toBroker.Load() == 0 })

	program := exec.Command(must(os.Executable()), "-test.run=^TestReplaceOwnTable$")
	program.Env = append(os.Environ(), asPublisher+"=yes", "RABBITMQ_URL="+proxy,
		"DATABASE_URL="+database+"&pool_max_conns=1&application_name=publisher")
	publisher := must(process.Start(program))
	defer publisher.Kill()
	seen := map[string]bool{}
	poll.Until(t, "all messages arrive", func() bool {
		message, found, err := channel.Get("placed", true)
		check(err)
		if found && !seen[message.MessageId] {
			want := fmt.Sprint(len(seen) + 3)
			hasID := message.MessageId == want
			if want == "13" {
				hasID = regexp.MustCompile(`^[0-9a-f-]{36}$`).MatchString(message.MessageId)
			}
			if !hasID || string(message.Body) != want {
				t.Fatalf("got %s with the id %s, want message %s", message.Body, message.MessageId, want)
			}
			seen[message.MessageId] = true
		}
		return len(seen) == 11
	})
	const ofBroker, ofPool, outsidePool = 1, 1, 2
	poll.Until(t, "the publisher has its connections", func() bool {
		return count("waybill.delivery") == 0 && count(sessions+"'publisher'") == ofPool+outsidePool && toBroker.Load() == ofBroker
	})
	expectText(section, "keeps %d connection to RabbitMQ, and %d to PostgreSQL outside", ofBroker, outsidePool)

	publisher.Signal(syscall.SIGTERM)
	if !publisher.Wait(time.Minute) || publisher.Status() != 0 {
		t.Fatalf("the publisher does not stop as it should:\n%s%s", publisher.Output(), publisher.Log())
	}
}

// ownTableSection returns the page from that section onwards, and fails unless this file has its Go blocks.
func ownTableSection(t *testing.T) string {
	t.Helper()
	page := string(must(os.ReadFile("../../../docs/rabbitmq-outbox.md")))
	_, section, _ := strings.Cut(page, "## Replace your own outbox table")
	blocks := regexp.MustCompile("(?ms)^```go\n(.*?)^```$").FindAllStringSubmatch(section, -1)
	if len(blocks) != 1 {
		t.Fatalf("the section has %d examples, want 1", len(blocks))
	}
	for _, block := range blocks {
		if !strings.Contains(string(must(os.ReadFile("own_table_test.go"))), block[1]) {
			t.Fatalf("the example differs from the one that runs:\n%s", block[1])
		}
	}
	return section
}

// migrateWithGoose runs the commands of docs/operate/migrations.md that write the migration, and applies it with goose's library.
func migrateWithGoose(t *testing.T, db *sql.DB) {
	t.Helper()
	dir := t.TempDir()
	page := string(must(os.ReadFile("../../../docs/operate/migrations.md")))
	build := exec.CommandContext(t.Context(), "go", "build", "-C", "../../..", "-ldflags=-s", "-o", dir, "./cmd/bridge")
	commands := regexp.MustCompile(`(?m)^    (echo|bridge) .*$`).FindAllString(page, 2)
	write := exec.CommandContext(t.Context(), "sh", "-ec", "mkdir migrations\ncd migrations\n"+strings.Join(commands, "\n"))
	write.Dir, write.Env = dir, []string{"PATH=" + dir + ":" + os.Getenv("PATH")}
	for _, command := range []*exec.Cmd{build, write} {
		if out, err := command.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", command, err, out)
		}
	}
	must(must(goose.NewProvider(goose.DialectPostgres, db, os.DirFS(filepath.Join(dir, "migrations")))).Up(t.Context()))
}

// countingProxy returns another URL of a server, and the number of open connections through that URL.
func countingProxy(t *testing.T, server string) (string, *atomic.Int64) {
	listener, target := must(net.Listen("tcp", "127.0.0.1:0")), must(url.Parse(server))
	t.Cleanup(func() { listener.Close() })
	var open atomic.Int64
	forward := func(client net.Conn) {
		open.Add(1)
		defer open.Add(-1)
		defer client.Close()
		upstream, err := net.Dial("tcp", target.Host)
		if err != nil {
			return
		}
		go func() {
			defer upstream.Close()
			_, _ = io.Copy(upstream, client)
		}()
		_, _ = io.Copy(client, upstream)
	}
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			go forward(client)
		}
	}()
	proxy := *target
	proxy.Host = listener.Addr().String()
	return proxy.String(), &open
}
