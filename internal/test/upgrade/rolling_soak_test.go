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

const (
	lastRelease   = "e5e51f8f" // 0.13.0
	lastOfFormat9 = "96a121b1" // 0.12.0
	newestFormat  = "10"
)

const millionSQL = `
WITH events AS (
    INSERT INTO new.event (name, version, payload) SELECT 'backlog', 1, '{}' FROM generate_series(1, 1000000) RETURNING id)
INSERT INTO new.delivery (event_id, receiver, target_digest, max_attempts, available_at, due_at)
SELECT id, 'backlog', '', 1, now(), now() FROM events`

const ordersSQL = `
CREATE TABLE public.orders (id bigserial PRIMARY KEY, reserved int DEFAULT 0, mailed int DEFAULT 0, has_schedule bool);
CREATE TABLE public.reminders (id text, at timestamptz);
CREATE TABLE public.open AS SELECT true`

// Programs of commit 95ea729 and of today fire and deliver, before, during and after the migration.
func TestRollingUpgrade(t *testing.T) {
	b := setup(t, "postgres").load(2)
	released, current := b.buildBoth("shop", "95ea729")
	b.exec(millionSQL)
	start := b.shops("asynq")
	first, second := start(released), start(released)
	b.stop(start(current))

	report, err := b.db.Begin() // keeps the migration waiting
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

	b.stop(first)
	first = start(released) // a rollback
	b.stop(second)
	second = start(current)
	b.stop(first)
	b.closeShop()
	b.stop(second)
	b.equal("orders with a second run", b.orders("reserved > 1 OR mailed > 1"), 0)
	b.equal("backlog", b.rows("SELECT count(*) FROM new.delivery WHERE receiver = 'backlog'"), []string{"1000000"})
}

// Programs of the last release are replaced one by one, with a call of Migrate under load and a rollback in between.
func TestRollingUpgradeOnEachQueue(t *testing.T) {
	upgradeOnQueues(t, lastRelease, newestFormat, "asynq", "river", "local", "rabbitmq")
}

func TestRollingUpgradeThatSkipsARelease(t *testing.T) {
	t.Run("0.12.0", func(t *testing.T) { upgradeOnQueues(t, lastOfFormat9, "9", "asynq") })
	t.Run("0.11.0", func(t *testing.T) { upgradeOnQueues(t, "79014ad7", "9", "asynq") })
	t.Run("0.10.0", func(t *testing.T) { upgradeOnQueues(t, "74301cee", "9", "asynq") })
	t.Run("0.9.0", func(t *testing.T) { upgradeOnQueues(t, "8b2c6d6c", "8", "asynq") })
	t.Run("0.8.0", func(t *testing.T) { upgradeOnQueues(t, "432d472f", release080, "asynq") })
}

// The programs' role gets no grant after the migration, and 0.12.0 ends up running alone again.
func TestRollingUpgradeWithTheGrantsFromBefore(t *testing.T) {
	b := setup(t, "postgres").load(9)
	released, current := b.buildBoth("shop", lastOfFormat9)
	role, url := b.userOfFormat9()
	b.source = url
	start := b.shops("asynq")
	b.exec("GRANT ALL ON orders, orders_id_seq, open TO " + role)
	older, newer := start(released), start(released)
	b.equal("the migration has changed the tables", b.migrate(), true)
	b.awaitOrders(300)
	for _, program := range []string{current, current, released, released} {
		b.stop(older)
		older, newer = newer, start(program)
	}
	b.closeShop()
	b.stop(older)
	b.stop(newer)
	b.equal("orders with a second run", b.orders("reserved > 1 OR mailed > 1"), 0)
}

// The shop starts to use schedules with keys and a shared rate, goes back to 0.12.0 until those keys are overdue,
// and returns. Its role only has the grants from before the migration.
func TestRollingUpgradeAndRollbackWithTheFeaturesOfFormat10(t *testing.T) {
	const main = "internal/test/upgrade/testdata/shop"
	b := setup(t, "postgres").load(9)
	released, current := b.buildBoth("shop", lastOfFormat9)
	withFeatures := release.BuildWithTags(b, "features", release.Checkout, main)
	role, url := b.userOfFormat9()
	b.source = url
	start := b.shops("asynq")
	b.exec("GRANT ALL ON orders, orders_id_seq, open, reminders TO " + role)
	older, newer := start(released), start(released)
	deploy := func(program string) {
		for range 2 {
			b.stop(older)
			older, newer = newer, start(program)
		}
	}
	b.migrate()
	deploy(current)
	deploy(withFeatures)
	deploy(released)
	time.Sleep(time.Minute)
	b.awaitOrders(300)
	deploy(withFeatures)
	b.closeShopWithFeatures(older, newer)
}

// Both releases fire the same keys and spend the same shared rate, side by side and alone. Keys are due once a minute, so
// the fleet stays mixed for that long during the upgrade.
func TestRollingUpgradeAndRollbackWithKeysAndASharedRate(t *testing.T) {
	const main = "internal/test/upgrade/testdata/shop"
	b := setup(t, "postgres").load(newestFormat)
	released := release.BuildWithTags(b, "features", lastRelease, main, main)
	current := release.BuildWithTags(b, "features", release.Checkout, main)
	start := b.shops("asynq")
	older, newer := start(released), start(released)
	for i, program := range []string{current, current, released, released} {
		b.stop(older)
		older, newer = newer, start(program)
		if i == 0 {
			time.Sleep(time.Minute)
		}
	}
	b.closeShopWithFeatures(older, newer)
}

func (b *testBundle) closeShopWithFeatures(older, newer *process.Process) {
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
	b.equal("orders with a second run", b.orders("reserved > 1 OR mailed > 1"), 0)
}

func upgradeOnQueues(t *testing.T, commit, recorded string, queues ...string) {
	released, current := setup(t, "postgres").buildBoth("shop", commit)
	for _, queue := range queues {
		t.Run(queue, func(t *testing.T) {
			b := setup(t, "postgres").load(recorded)
			backend, awaitMessages := queue, func() {}
			if queue == "rabbitmq" {
				backend = services.RabbitMQ(t)
				awaitMessages = b.consumeOrders(backend)
			}
			start := b.shops(backend)
			older, newer := start(released), start(released)
			for i, program := range []string{current, released, current, current} {
				if i == 1 {
					b.equal("the migration has changed the tables", b.migrate(), recorded != newestFormat)
				}
				b.stop(older)
				older, newer = newer, start(program)
			}
			b.closeShop()
			awaitMessages()
			b.stop(older)
			b.stop(newer)
			b.equal("orders with a second run", b.orders("reserved > 1 OR mailed > 1"), 0)
		})
	}
}

// shops returns a function that starts a shop, and waits until it has had work.
func (b *testBundle) shops(backend string) (start func(program string) *process.Process) {
	b.exec(ordersSQL)
	redis := services.OwnRedis(b)
	return func(program string) *process.Process {
		p, err := process.Start(exec.Command(program, b.source, redis.URL, "shop", backend))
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
	b.Logf("%d orders", b.orders("true"))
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

// buildBoth builds a program of testdata with a commit, and with the code of today. It needs the history
// of the repository.
func (b *testBundle) buildBoth(program, commit string) (released, current string) {
	main := "internal/test/upgrade/testdata/" + program
	return release.Build(b, commit, main, main), release.Build(b, release.Checkout, main)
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

func (b *testBundle) stop(p *process.Process) {
	b.Helper()
	p.Signal(syscall.SIGTERM)
	if !p.Wait(time.Minute) || p.Status() != 0 {
		b.Fatalf("the shop failed: %s", p.Log())
	}
	slowest, err := time.ParseDuration(p.Output())
	b.must(err)
	b.Logf("slowest Fire: %s", slowest)
	if slowest > time.Second {
		b.Errorf("a Fire took %s, want a second at most", slowest)
	}
}
