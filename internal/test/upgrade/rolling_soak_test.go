//go:build soak

package upgrade_test

import (
	"os/exec"
	"strconv"
	"syscall"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/internal/test/release"
	"github.com/waybill-go/waybill/internal/test/services"
)

// recordingOfLastRelease has the format of release.Last.
const recordingOfLastRelease = 11

const millionSQL = `
WITH events AS (
    INSERT INTO new.event (name, version, payload) SELECT 'backlog', 1, '{}' FROM generate_series(1, 1000000) RETURNING id)
INSERT INTO new.delivery (event_id, receiver, target_digest, max_attempts, available_at, due_at)
SELECT id, 'backlog', '', 1, now(), now() FROM events`

const ordersSQL = `
CREATE TABLE public.orders (id bigserial PRIMARY KEY, reserved int DEFAULT 0, mailed int DEFAULT 0, has_schedule bool);
CREATE TABLE public.reminders (id text, at timestamptz);
CREATE TABLE public.open AS SELECT true`

// The last release keeps running while the tables are migrated, with a large backlog and an open transaction. The
// programs' role doesn't get any grant after the migration, and the last release ends up running alone again.
func TestRollingUpgradeAndRollbackWithABacklog(t *testing.T) {
	b := setup(t, "postgres").load(recordingOfLastRelease)
	released, current := buildBoth(t, "shop")
	b.exec(millionSQL)
	role, url := b.userWithTableGrants()
	b.source = url
	start := b.shops("asynq")
	b.exec("GRANT ALL ON orders, orders_id_seq, open TO " + role)
	older, newer := start(released), start(released)

	report, err := b.db.Begin() // keeps a step waiting if it needs a lock
	b.must(err)
	defer report.Rollback()
	_, err = report.Exec("SELECT FROM waybill.delivery LIMIT 1")
	b.must(err)
	migrated := make(chan error, 1)
	go func() { migrated <- b.migrateError() }()
	b.awaitOrders(600)
	b.must(report.Rollback())
	began := time.Now()
	b.must(<-migrated)
	t.Logf("migrated %s after the end of the open transaction", time.Since(began))

	for _, program := range []string{current, current, released, released} {
		b.stop(older)
		older, newer = newer, start(program)
	}
	b.closeShop()
	b.stop(older)
	b.stop(newer)
	b.expectEachOrderOnce()
	b.equal("backlog", b.rows("SELECT count(*) FROM new.delivery WHERE receiver = 'backlog'"), []string{"1000000"})
}

// Programs of the last release are replaced one by one, with a rollback in between.
func TestRollingUpgradeOnEachQueue(t *testing.T) {
	released, current := buildBoth(t, "shop")
	for _, queue := range []string{"asynq", "river", "local", "rabbitmq"} {
		t.Run(queue, func(t *testing.T) {
			b := setup(t, "postgres").load(recordingOfLastRelease)
			backend, awaitMessages := queue, func() {}
			if queue == "rabbitmq" {
				backend = services.RabbitMQ(t)
				awaitMessages = b.consumeOrders(backend)
			}
			start := b.shops(backend)
			older, newer := start(released), start(released)
			b.migrate()
			for _, program := range []string{current, released, current, current} {
				b.stop(older)
				older, newer = newer, start(program)
			}
			b.closeShop()
			awaitMessages()
			b.stop(older)
			b.stop(newer)
			b.expectEachOrderOnce()
		})
	}
}

// Both releases fire the same keys and spend the same shared rate, side by side and alone. Keys are due once a minute, so
// the fleet stays mixed for that long during the upgrade.
func TestRollingUpgradeAndRollbackWithKeysAndASharedRate(t *testing.T) {
	b := setup(t, "postgres").load(recordingOfLastRelease)
	released, current := buildBoth(t, "shop")
	start := b.shops("asynq", "features")
	older, newer := start(released), start(released)
	b.migrate()
	for i, program := range []string{current, current, released, released} {
		b.stop(older)
		older, newer = newer, start(program)
		if i == 0 {
			time.Sleep(time.Minute)
		}
	}
	b.closeShop()
	time.Sleep(time.Minute)
	const remindersSQL = "SELECT count(*) FROM new.schedule_key WHERE schedule = 'reminder'"
	poll.Until(b, "all schedules have ended", func() bool { return b.rows(remindersSQL)[0] == "0" })
	b.stop(older)
	b.stop(newer)
	b.Logf("%d orders had a schedule", b.orders("has_schedule"))
	b.equal("some orders had a schedule", b.orders("has_schedule") > 0, true)
	b.equal("orders without a reminder", b.orders("has_schedule AND id::text NOT IN (SELECT id FROM reminders)"), 0)
	b.equal("repeated reminders", b.rows("SELECT count(*) - count(DISTINCT (id, at)) FROM reminders"), []string{"0"})
	b.expectEachOrderOnce()
}

// expectEachOrderOnce checks the runs of the receiver, which reserves the stock, and of the Asynq task, which sends the mail.
func (b *testBundle) expectEachOrderOnce() {
	b.Helper()
	lost, repeated := b.orders("reserved = 0 OR mailed = 0"), b.orders("reserved > 1 OR mailed > 1")
	b.Logf("orders|reservations|mails: %s, %d lost, %d repeated",
		b.rows("SELECT count(*), sum(reserved), sum(mailed) FROM orders")[0], lost, repeated)
	b.equal("orders without a run", lost, 0)
	b.equal("orders with a second run", repeated, 0)
}

// shops returns a function that starts a shop, and waits until it has had work.
func (b *testBundle) shops(args ...string) (start func(program string) *process.Process) {
	b.exec(ordersSQL)
	redis := services.OwnRedis(b)
	return func(program string) *process.Process {
		p, err := process.Start(exec.Command(program, append([]string{b.source, redis.URL, "shop"}, args...)...))
		b.must(err)
		b.Cleanup(func() {
			p.Kill()
			if b.Failed() {
				b.Logf("the log of a shop: %s", p.Log())
			}
		})
		b.awaitOrders(300)
		return p
	}
}

func (b *testBundle) closeShop() {
	b.awaitOrders(300)
	b.exec("DELETE FROM open")
	poll.Until(b, "all orders are delivered", func() bool { return b.orders("reserved = 0 OR mailed = 0") == 0 })
}

// consumeOrders declares the queue of the RabbitMQ Outbox. await waits until each order has arrived there.
func (b *testBundle) consumeOrders(url string) (await func()) {
	conn, err := amqp.Dial(url)
	b.must(err)
	b.Cleanup(func() { conn.Close() })
	channel, err := conn.Channel()
	b.must(err)
	_, err = channel.QueueDeclare("orders", true, false, false, false, nil)
	b.must(err)
	return func() {
		messages, err := channel.Consume("orders", "", true, false, false, false, nil)
		b.must(err)
		for seen, want := map[string]bool{}, b.orders("true"); len(seen) < want; {
			select {
			case message := <-messages:
				seen[string(message.Body)] = true
			case <-time.After(time.Minute):
				b.Fatalf("%d of %d orders have arrived in RabbitMQ", len(seen), want)
			}
		}
	}
}

// buildBoth builds a program of testdata with the last release, and with today's code.
func buildBoth(t *testing.T, program string) (released, current string) {
	main := "internal/test/upgrade/testdata/" + program
	return release.Build(t, release.Last, main, main), release.Build(t, release.Checkout, main)
}

func (b *testBundle) orders(condition string) int {
	n, err := strconv.Atoi(b.rows("SELECT count(*) FROM orders WHERE " + condition)[0])
	b.must(err)
	return n
}

func (b *testBundle) awaitOrders(more int) {
	b.Helper()
	const delivered = "reserved > 0 AND mailed > 0"
	want := b.orders(delivered) + more
	poll.Until(b, "more orders are delivered", func() bool { return b.orders(delivered) >= want })
}

func (b *testBundle) terminate(p *process.Process) {
	b.Helper()
	p.Signal(syscall.SIGTERM)
	if !p.Wait(time.Minute) || p.Status() != 0 {
		b.Fatalf("the shop failed: %s", p.Log())
	}
}

// stop terminates a shop, and checks the time of its slowest Fire.
func (b *testBundle) stop(p *process.Process) {
	b.Helper()
	b.terminate(p)
	slowest, err := time.ParseDuration(p.Output())
	b.must(err)
	b.Logf("slowest Fire: %s", slowest)
	if slowest > time.Second {
		b.Errorf("a Fire took %s, want a second at most", slowest)
	}
}
