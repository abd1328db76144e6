//go:build soak

package upgrade_test

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/internal/test/release"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
)

// These tables don't have unique keys, so that a second run shows as a second row.
const fullShopTables = `
CREATE TABLE orders (id varchar(100));
CREATE TABLE mails (id varchar(100));
CREATE TABLE receipts (n serial PRIMARY KEY, id varchar(100), placed_by varchar(100), seq int);
CREATE TABLE shipments (n serial PRIMARY KEY, id varchar(100), placed_by varchar(100), seq int);
CREATE TABLE ticks (unix_time bigint);
CREATE TABLE bookings (n serial PRIMARY KEY, payment int, account int, stored_by varchar(100), booked_by varchar(100))`

// A service with an Inbox, both Outboxes, a schedule and an ordered receiver is migrated, upgraded, rolled back and
// upgraded again, one replica at a time. The load never stops, so each replica takes over work from the other release.
func TestRollingUpgradeAndRollbackOfAWholeService(t *testing.T) {
	released, current := buildBoth(t, "fullshop")
	programs := map[string]string{"old": released, "new": current}
	for _, kind := range stores.Kinds() {
		t.Run(kind.Name, func(t *testing.T) {
			s := newFullShop(setup(t, kind.Name).load(recordingOfLastRelease), programs)
			stopPaying := s.startPaying()
			replicas := []*process.Process{s.start("old"), s.start("old")}
			s.awaitProgress()
			s.migrate()
			s.awaitProgress()
			for _, release := range []string{"new", "old", "new"} {
				for i := range replicas {
					s.terminate(replicas[i])
					replicas[i] = s.start(release)
					s.awaitProgress()
				}
			}
			s.finish(replicas, replicas, stopPaying())
		})
	}
}

// The same service has a separate API, relay and workers. Its own relay gives way to the stock relay once the workers
// are upgraded, and comes back before they are rolled back, as the manual says.
func TestRollingUpgradeAndRollbackWithASeparateAPIAndAStockRelay(t *testing.T) {
	released, current := buildBoth(t, "fullshop")
	programs := map[string]string{"old": released, "new": current}
	bridge := release.Build(t, release.Checkout, "cmd/bridge")
	for _, kind := range stores.Kinds() {
		t.Run(kind.Name, func(t *testing.T) {
			s := newFullShop(setup(t, kind.Name).load(recordingOfLastRelease), programs)
			stopPaying := s.startPaying()
			relay, workers := s.startAs("old", "relay"), []*process.Process{s.startAs("old", "worker"), s.startAs("old", "worker")}
			poll.Until(t, "the first payment is booked", func() bool { return s.number("SELECT count(*) FROM bookings") > 0 })
			api := s.start("old", "api")
			s.awaitProgress()
			s.migrate()
			s.awaitProgress()

			// The new process starts first, so both releases also have each role at the same time.
			replace := func(old **process.Process, with *process.Process) {
				s.awaitProgress()
				s.terminate(*old)
				*old = with
				s.awaitProgress()
			}
			deploy := func(release string) {
				replace(&relay, s.startAs(release, "relay"))
				for i := range workers {
					replace(&workers[i], s.startAs(release, "worker"))
				}
				replace(&api, s.start(release, "api"))
			}
			deploy("new")
			stock := exec.Command(bridge, "relay", "--service", "shop", "--all-lanes", "--store", s.options.URL, "--backend", s.args[1])
			replace(&relay, s.run("the stock relay", stock))
			deploy("old")
			s.finish([]*process.Process{api}, append(workers, api, relay), stopPaying())
		})
	}
}

// fullShop runs the replicas of testdata/fullshop, and plays the services that they exchange messages with.
type fullShop struct {
	*testBundle
	programs         map[string]string // by release, which is "old" or "new"
	args             []string
	started          int
	recordedUpTo     int // the id of the recording's last event
	sender, consumer *amqp.Channel
	received         []string // the bodies from the RabbitMQ Outbox
}

func newFullShop(b *testBundle, programs map[string]string) *fullShop {
	source, tables := b.options.URL, fullShopTables
	switch b.kind {
	case "mysql":
		source = services.MySQLDSN(b, b.source)
	case "sqlite":
		tables = strings.ReplaceAll(tables, "serial", "integer")
	}
	b.exec(tables)
	rabbitMQ := services.RabbitMQ(b)
	s := &fullShop{testBundle: b, programs: programs, args: []string{source, services.OwnRedis(b).URL, rabbitMQ}}
	s.recordedUpTo = s.number("SELECT max(id) FROM new.event")

	conn, err := amqp.Dial(rabbitMQ)
	b.must(err)
	b.Cleanup(func() { conn.Close() })
	s.sender, err = conn.Channel()
	b.must(err)
	s.consumer, err = conn.Channel()
	b.must(err)
	_, err = s.sender.QueueDeclare("payments", true, false, false, false, nil)
	b.must(err)
	_, err = s.consumer.QueueDeclare("orders", true, false, false, false, nil)
	b.must(err)
	return s
}

func (s *fullShop) number(query string) int {
	s.Helper()
	n, err := strconv.Atoi(s.rows(query)[0])
	s.must(err)
	return n
}

func (s *fullShop) run(name string, cmd *exec.Cmd) *process.Process {
	p, err := process.Start(cmd)
	s.must(err)
	s.Cleanup(func() {
		p.Kill()
		if s.Failed() {
			s.Logf("the log of %s: %s", name, p.Log())
		}
	})
	return p
}

func (s *fullShop) startAs(release string, role ...string) *process.Process {
	s.started++
	name := fmt.Sprint(release, "-", s.started)
	return s.run(fmt.Sprint(name, role), exec.Command(s.programs[release], slices.Concat([]string{name}, s.args, role)...))
}

// start starts a replica that places orders, and waits until a task and a message of its own have arrived.
func (s *fullShop) start(release string, role ...string) *process.Process {
	p := s.startAs(release, role...)
	name := fmt.Sprint(release, "-", s.started)
	isOwn := func(id string) bool { return strings.HasPrefix(id, name+"/") }
	poll.Until(s, "a task and a message of "+name+" have arrived", func() bool {
		if !p.Running() {
			s.Fatalf("%s has exited with status %d", name, p.Status())
		}
		return slices.ContainsFunc(s.receive(), isOwn) && slices.ContainsFunc(s.query("SELECT id FROM mails"), isOwn)
	})
	return p
}

// receive empties the queue of the RabbitMQ Outbox, and returns all the bodies so far.
func (s *fullShop) receive() []string {
	for {
		message, found, err := s.consumer.Get("orders", true)
		s.must(err)
		if !found {
			return s.received
		}
		s.received = append(s.received, string(message.Body))
	}
}

// paymentsAhead limits the unbooked payments, so that a slow machine doesn't build up a backlog without end.
const paymentsAhead = 50

// startPaying sends payments with rising ids to the Inbox. Every fifth comes after a copy of an earlier one, which either
// release may have stored. stop returns the id of the last payment, which is also the last message.
func (s *fullShop) startPaying() (stop func() int) {
	ctx, cancel := context.WithCancel(s.Context())
	random, last := rand.New(rand.NewPCG(1, 2)), 0
	send := func(id int) error {
		body := fmt.Appendf(nil, `{"ID": %d, "Account": %d}`, id, id%4)
		return s.sender.Publish("", "payments", false, false, amqp.Publishing{MessageId: strconv.Itoa(id), Body: body})
	}
	sendNext := func() error {
		var booked int
		err := s.db.QueryRow("SELECT count(*) FROM bookings").Scan(&booked)
		if err != nil || last >= booked+paymentsAhead {
			return err
		}
		if last%5 == 4 {
			if err := send(1 + random.IntN(last)); err != nil {
				return err
			}
		}
		last++
		return send(last)
	}
	var paying sync.WaitGroup
	paying.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
			if err := sendNext(); err != nil {
				s.Errorf("send a payment: %v", err)
				return
			}
		}
	})
	s.Cleanup(paying.Wait)
	return func() int {
		cancel()
		paying.Wait()
		return last
	}
}

// awaitProgress waits until each part of the service has done more work with the replicas that are running now.
func (s *fullShop) awaitProgress() {
	s.Helper()
	rowsOf := func(table string) func() int {
		return func() int { return s.number("SELECT count(*) FROM " + table) }
	}
	parts := []struct {
		what  string
		count func() int
		want  int
	}{
		{"more payments are booked", rowsOf("bookings"), 2 * paymentsAhead}, // so some were also stored by these replicas
		{"more receipts are written", rowsOf("receipts"), 20},
		{"more orders are shipped", rowsOf("shipments"), 20},
		{"more tasks have run", rowsOf("mails"), 50},
		{"more messages have arrived", func() int { return len(s.receive()) }, 50},
		{"the schedule has fired again", rowsOf("ticks"), 3},
	}
	for i := range parts {
		parts[i].want += parts[i].count()
	}
	for _, part := range parts {
		poll.Until(s, part.what, func() bool { return part.count() >= part.want })
	}
}

// finish stops all processes once Waybill has nothing left to do, apart from the schedule, and checks what they have done.
func (s *fullShop) finish(placingOrders, all []*process.Process, lastPayment int) {
	for _, p := range placingOrders {
		p.Signal(syscall.SIGUSR1)
		poll.Until(s, "the replica has stopped placing orders", func() bool { return p.Output() == "closed" })
	}
	poll.Until(s, "the last payment is booked", func() bool {
		return s.number(fmt.Sprint("SELECT count(*) FROM bookings WHERE payment = ", lastPayment)) > 0
	})
	poll.Until(s, "all deliveries have finished", func() bool {
		return s.number(fmt.Sprint("SELECT count(*) FROM new.delivery WHERE receiver <> 'clock' AND event_id > ", s.recordedUpTo)) == 0
	})
	for _, p := range all {
		s.terminate(p)
	}
	s.expectEachPaymentOnceAndInOrder(lastPayment)
	s.expectCommittedOrders("Asynq tasks", s.query("SELECT id FROM mails"))
	s.expectCommittedOrders("RabbitMQ messages", s.receive())
	for _, table := range []string{"receipts", "shipments"} {
		s.expectCommittedOrders(table, s.query("SELECT id FROM "+table))
		s.equal("repeated "+table, s.query("SELECT id FROM "+table+" GROUP BY id HAVING count(*) > 1"), []string(nil))
	}
	s.equal("shipments that a later one has passed", s.query(`
SELECT id FROM (SELECT id, seq, lag(seq) OVER (PARTITION BY placed_by ORDER BY n) AS previous FROM shipments) AS pairs
 WHERE previous > seq`), []string(nil))
	s.expectEachTimeOnce()
}

func (s *fullShop) expectEachPaymentOnceAndInOrder(payments int) {
	s.Logf("%d payments, by the releases that stored and booked them: %v", payments,
		s.rows("SELECT substr(stored_by, 1, 3), substr(booked_by, 1, 3), count(*) FROM bookings GROUP BY 1, 2"))
	s.equal("booked payments", s.number("SELECT count(DISTINCT payment) FROM bookings"), payments)
	s.equal("payments that were booked twice", s.query("SELECT payment FROM bookings GROUP BY payment HAVING count(*) > 1"), []string(nil))
	s.equal("payments that a later one has passed", s.query(`
SELECT payment FROM (SELECT payment, lag(payment) OVER (PARTITION BY account ORDER BY n) AS previous FROM bookings) AS pairs
 WHERE previous > payment`), []string(nil))
}

// expectCommittedOrders allows an order to arrive twice, because both Outboxes deliver at least once.
func (s *fullShop) expectCommittedOrders(what string, arrived []string) {
	s.Helper()
	committed := s.rows("SELECT id FROM orders")
	s.Logf("%d %s for %d committed orders", len(arrived), what, len(committed))
	s.equal("committed "+what+" that haven't arrived", without(committed, arrived), []string(nil))
	s.equal(what+" that were rolled back, but have arrived", without(arrived, committed), []string(nil))
}

func without(all, others []string) []string {
	left := map[string]bool{}
	for _, text := range all {
		left[text] = true
	}
	for _, text := range others {
		delete(left, text)
	}
	return slices.Sorted(maps.Keys(left))
}

// expectEachTimeOnce allows gaps, because a relay that is more than a second late only fires the most recent time.
func (s *fullShop) expectEachTimeOnce() {
	ran := s.number("SELECT count(*) FROM ticks")
	s.Logf("the schedule has run for %d of %d times", ran, s.number("SELECT max(unix_time) - min(unix_time) + 1 FROM ticks"))
	s.equal("times that ran twice", s.query("SELECT unix_time FROM ticks GROUP BY unix_time HAVING count(*) > 1"), []string(nil))
	s.equal("times that have run or are still waiting", ran+s.number("SELECT count(*) FROM new.delivery WHERE receiver = 'clock'"),
		s.number("SELECT count(*) FROM new.event WHERE name = 'tick'"))
}
