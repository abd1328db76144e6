//go:build matrix

package matrix

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/internal/test/release"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store/postgres"
)

// TestInbox runs three replicas of examples/rabbitmq-inbox on a cluster of three nodes. Each payment has to be booked once and
// in order, and each fault must be over before its node comes back.
func TestInbox(t *testing.T) {
	const example = "examples/rabbitmq-inbox"
	current, last := buildExample(t, "../../../"+example), release.Build(t, release.Last, example)
	for name, server := range map[string]string{"rabbitmq-3.10": oldestRabbitMQ, "rabbitmq-4": rabbitMQ} {
		t.Run(name, func(t *testing.T) {
			use(t, server, newestPostgres)
			b := newBooks(t, last)
			b.survive("deploy from the last release", 400, true, recovery, func() { b.deploy(current) })
			for round := range 4 {
				node := b.readersNode()
				b.survive(fmt.Sprint("killed node ", round+1), 2000, round%2 == 0, recovery, node.Kill)
				if round == 1 { // the new replicas haven't seen the loss
					b.survive("deploy while a node is down", 100, false, recovery, func() { b.deploy(current) })
				}
				b.restart(node)
			}
			b.survive("killed replica", 400, true, recovery, func() { b.start(b.reader(), current) })
			reader := b.replicas[b.reader()]
			b.survive("frozen replica", 400, false, time.Minute, func() { reader.Signal(syscall.SIGSTOP) })
			b.survive("thawed replica", 200, true, recovery, func() { reader.Signal(syscall.SIGCONT) })
			b.survive("frozen node", 400, false, 150*time.Second, b.readersNode().Freeze)
			b.check()
		})
	}
}

const (
	recovery = 15 * time.Second // as docs/operate/clusters.md promises
	accounts = 20
)

func buildExample(t *testing.T, dir string) (program string) {
	program = filepath.Join(t.TempDir(), "inbox")
	if out, err := exec.Command("go", "build", "-C", dir, "-ldflags=-s", "-o", program, ".").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return program
}

type books struct {
	*testing.T
	database  string
	pool      *pgxpool.Pool
	nodes     []*services.RabbitMQNode
	failed    *services.RabbitMQNode // or about to fail
	replicas  [3]*process.Process
	published int
}

func newBooks(t *testing.T, program string) *books {
	database, first := startPostgres(t), services.OwnRabbitMQ(t)
	database.Exec(`ALTER ROLE waybill SET search_path = public`) // or the role would use the schema of the same name
	database.Exec(`CREATE TABLE bookings (payment bigint, cents bigint, place bigserial)`)
	b := &books{T: t, database: database.URL, pool: services.Pool(t, database.URL)}
	b.nodes = []*services.RabbitMQNode{first, first.AddNode(), first.AddNode()}
	_, err := postgres.Migrate(t.Context(), b.pool)
	must(t, err)
	declareAt(t, first.URL, "payments")
	declareAt(t, first.URL, "booked")
	for i := range b.replicas {
		b.start(i, program)
	}
	b.publish(100)
	b.await("bookings", "count(*) = 100 FROM bookings")
	return b
}

// start kills the replica if it is still running.
func (b *books) start(i int, program string) {
	if b.replicas[i] != nil {
		b.replicas[i].Kill()
	}
	var hosts []string
	for n := range b.nodes {
		hosts = append(hosts, b.nodes[(i+n)%len(b.nodes)].Addr)
	}
	cmd := exec.Command(program)
	cmd.Env = append(os.Environ(), "DATABASE_URL="+b.database,
		"RABBITMQ_URL="+strings.Replace(b.nodes[0].URL, b.nodes[0].Addr, strings.Join(hosts, ","), 1))
	replica, err := process.Start(cmd)
	must(b.T, err)
	b.replicas[i] = replica
	b.Cleanup(func() {
		if replica.Kill(); b.Failed() {
			b.Logf("replica %d:\n%s", i, replica.Log())
		}
	})
}

func (b *books) deploy(program string) {
	for i, replica := range b.replicas {
		if replica.Signal(syscall.SIGTERM); !replica.Wait(time.Minute) {
			b.Fatal("a replica doesn't stop")
		}
		b.start(i, program)
		poll.Until(b, "the new replica is ready", func() bool { return strings.Contains(b.replicas[i].Log(), "the inbox is") })
	}
}

// reader returns the replica that the Inbox has recorded as its subscriber.
func (b *books) reader() int {
	var id string
	must(b.T, b.pool.QueryRow(b.Context(), `SELECT value::json->>'reader' FROM waybill.declaration WHERE kind = 'inbox_consumers'`).Scan(&id))
	for i, replica := range b.replicas {
		if strings.Contains(id, fmt.Sprint(":", replica.PID(), ":")) {
			return i
		}
	}
	b.Fatalf("no replica is %q", id)
	return 0
}

// readersNode returns the node of the queue's consumer, and stops publishing through it.
func (b *books) readersNode() *services.RabbitMQNode {
	const isLocal = `lists:member([{consumer_count, 1}], [catch rabbit_channel:info(C, [consumer_count]) || C <- rabbit_channel:list_local()])`
	poll.Until(b, "a node has the consumer", func() bool {
		for _, b.failed = range b.nodes {
			if b.failed.Eval(isLocal) == "true" {
				return true
			}
		}
		return false
	})
	return b.failed
}

// restart waits until the node has caught up, so that the queue can lose another one.
func (b *books) restart(node *services.RabbitMQNode) {
	node.Start()
	poll.Until(b, "a message through the node", func() bool { return carries(node.URL, "booked") })
	b.failed = nil
}

func (b *books) healthyNode() string {
	if b.nodes[0] == b.failed {
		return b.nodes[1].URL
	}
	return b.nodes[0].URL
}

// publish waits for the confirms of more payments. It repeats the first one until the queue has a leader, because RabbitMQ
// could otherwise reject that and take the later ones.
func (b *books) publish(n int) {
	var conn *amqp091.Connection
	var channel *amqp091.Channel
	send := func(id int) *amqp091.DeferredConfirmation {
		body := fmt.Appendf(nil, `{"id": %d, "account": "a%d", "cents": 995}`, id, id%accounts)
		confirm, err := channel.PublishWithDeferredConfirm("", "payments", false, false, amqp091.Publishing{MessageId: fmt.Sprint(id), Body: body})
		must(b.T, err)
		return confirm
	}
	poll.Until(b, "RabbitMQ takes a payment", func() bool {
		if conn != nil { // on RabbitMQ 3.10, a channel that has found no leader keeps rejecting
			_ = conn.Close()
		}
		conn, channel = dial(b.T, b.healthyNode())
		must(b.T, channel.Confirm(false))
		return send(b.published + 1).Wait()
	})
	defer conn.Close()
	var confirms []*amqp091.DeferredConfirmation
	for id := b.published + 2; id <= b.published+n; id++ {
		confirms = append(confirms, send(id))
	}
	for _, confirm := range confirms {
		if !confirm.Wait() {
			b.Fatal("RabbitMQ didn't confirm a payment")
		}
	}
	b.published += n
}

func (b *books) isTrue(condition string) (met bool) {
	must(b.T, b.pool.QueryRow(b.Context(), "SELECT "+condition).Scan(&met))
	return met
}

func (b *books) await(what, condition string) {
	b.Helper()
	poll.Until(b, what, func() bool { return b.isTrue(condition) })
}

// survive publishes payments around a fault, and measures how long the Inbox then takes to store one of the later ones. If it
// is to be busy, a lock keeps it from storing until the fault, so that RabbitMQ has to take messages back.
func (b *books) survive(fault string, payments int, isBusy bool, limit time.Duration, cause func()) {
	target := b.published + payments
	b.publish(payments / 4)
	b.await("the payments before the fault", fmt.Sprint("count(*) = ", b.published, " FROM waybill.event WHERE name = 'payment.made'"))
	if isBusy {
		tx, err := b.pool.Begin(b.Context())
		must(b.T, err)
		_, err = tx.Exec(b.Context(), "LOCK TABLE waybill.event IN SHARE MODE")
		must(b.T, err)
		unlock := time.AfterFunc(time.Minute, func() { _ = tx.Rollback(b.Context()) })
		b.publish(payments / 4)
		unlock.Reset(time.Second) // not after the fault, because a deploy needs the table
	}
	cause()
	poll.Until(b, "the cluster works", func() bool { return carries(b.healthyNode(), "booked") })
	worksAt, stored := time.Now(), fmt.Sprint("count(*) > ", b.published, " FROM waybill.event WHERE name = 'payment.made'")
	b.publish(target - b.published)
	for !b.isTrue(stored) && time.Since(worksAt) <= limit+time.Minute {
		time.Sleep(50 * time.Millisecond)
	}
	gap := time.Since(worksAt)
	if takeovers.add(gap <= limit, "%s\t%s\t%.1f s", part(b.T), fault, gap.Seconds()); gap > limit {
		b.Errorf("%s: the Inbox hasn't gone on within %s", fault, limit)
	}
	b.Logf("%s: %s", fault, gap)
}

func (b *books) check() {
	b.await("all bookings", fmt.Sprint("count(DISTINCT payment) = ", b.published, " FROM bookings"))
	b.await("all deliveries", "count(*) = 0 FROM waybill.delivery WHERE receiver = 'payment.book'")
	var bookings, late int
	must(b.T, b.pool.QueryRow(b.Context(), fmt.Sprint(`SELECT count(*), count(*) FILTER (WHERE payment < before) FROM (
		SELECT payment, lag(payment) OVER (PARTITION BY payment % `, accounts, ` ORDER BY place) AS before FROM bookings) AS placed`)).Scan(&bookings, &late))
	isRight := bookings == b.published && late == 0
	if takeovers.add(isRight, "%s\ttotal: %d bookings for %d payments, %d out of order\t", part(b.T), bookings, b.published, late); !isRight {
		b.Fail()
	}
}
