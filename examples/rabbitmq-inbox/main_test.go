//go:build system || soak

package main

import (
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill/internal/test/fault"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/soak"
)

func TestManualHasThisCode(t *testing.T) {
	page, source := must(os.ReadFile("../../docs/rabbitmq-inbox.md")), must(os.ReadFile("main.go"))
	for _, block := range regexp.MustCompile("(?ms)^```go\n(.*?)^```$").FindAllSubmatch(page, -1) {
		if !strings.Contains(string(source), string(block[1])) {
			t.Errorf("main.go doesn't have this example of the manual:\n%s", block[1])
		}
	}
}

func TestAnEmptyOrderIsRefused(t *testing.T) {
	for _, body := range []string{"null", "{}"} {
		if _, err := toEvent(amqp091.Delivery{Body: []byte(body)}); err == nil {
			t.Errorf("%s has become an order", body)
		}
	}
}

// Two replicas read the queue. Each round publishes some orders, and causes a fault as soon as the first is booked.
// Every tenth message is followed by a copy of an earlier one, and every hundredth commit of a booking fails.
func TestEachOrderIsBookedOnce(t *testing.T) {
	orders, rounds := soak.Size(500, 10_000), soak.Size(5, 20)
	program := filepath.Join(t.TempDir(), "inbox")
	if out, err := exec.Command("go", "build", "-ldflags=-s", "-o", program, ".").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	broker := newBroker(t)
	publish(t, broker.url, 1, 0)
	database := services.OwnPostgres(t)
	database.Exec(`ALTER ROLE waybill SET search_path = public`) // or the role would use the schema of the same name
	database.Exec(`CREATE TABLE bookings (order_id bigint, cents bigint)`, `CREATE SEQUENCE commits`,
		`CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS
		 'BEGIN IF nextval(''commits'') % 100 = 0 THEN RAISE ''try again''; END IF; RETURN NULL; END'`,
		`CREATE CONSTRAINT TRIGGER fail AFTER INSERT ON bookings INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION fail()`)
	pool := services.Pool(t, database.URL)

	var replicas [2]*process.Process
	supervise := func() { // a replica exits if the database is down when it starts
		for i, replica := range replicas {
			if replica == nil || !replica.Running() {
				cmd := exec.Command(program)
				cmd.Env = append(os.Environ(), "DATABASE_URL="+database.URL, "RABBITMQ_URL="+broker.replicaURL)
				started := must(process.Start(cmd))
				replicas[i] = started
				t.Cleanup(func() {
					started.Kill()
					if t.Failed() && replicas[i] == started {
						t.Logf("replica %d:\n%s", i, started.Log())
					}
				})
			}
		}
	}
	await := func(what, condition string) {
		t.Helper()
		poll.Until(t, what, func() (met bool) {
			supervise()
			return pool.QueryRow(t.Context(), "SELECT "+condition).Scan(&met) == nil && met
		})
	}
	deploy := func() {
		for _, replica := range replicas {
			replica.Signal(syscall.SIGTERM)
			if !replica.Wait(time.Minute) {
				t.Fatalf("a replica doesn't stop:\n%s", replica.Log())
			}
		}
	}
	outage := soak.Size(time.Second, 5*time.Second)
	faults := []func(){
		func() { replicas[0].Kill(); replicas[1].Kill() },
		func() { database.Crash(); time.Sleep(outage); database.Start() },
		deploy,
		broker.restart,
		func() { database.Stop(); replicas[0].Kill(); supervise(); time.Sleep(outage); database.Start() },
		broker.crash, // last, because RabbitMQ 3.10 can lose a queue that is new
	}
	for round := range rounds {
		first, last := round*orders/rounds+1, (round+1)*orders/rounds
		middle := (first + last) / 2
		publish(t, broker.url, first, middle)
		await("a booking of this round", fmt.Sprint("max(order_id) >= ", first, " FROM bookings"))
		publish(t, broker.url, middle+1, last) // so that the fault also meets messages that aren't stored yet
		faults[round%len(faults)]()
	}
	if !soak.Full { // instead of waiting for the leases of the replicas that were killed
		database.Exec(`UPDATE waybill.delivery SET lease_expires_at = now() WHERE lease_expires_at > now()`)
	}
	await("all bookings", fmt.Sprint("count(DISTINCT order_id) = ", orders, " FROM bookings"))
	poll.Until(t, "the queue is empty", func() bool { return publish(t, broker.url, 1, 0).Messages == 0 })
	await("all deliveries", "count(*) = 0 FROM waybill.delivery")
	deploy()
	var bookings, events int
	const count = "SELECT (SELECT count(*) FROM bookings), (SELECT count(*) FROM waybill.event)"
	if err := pool.QueryRow(t.Context(), count).Scan(&bookings, &events); err != nil || bookings != orders || events != orders {
		t.Errorf("%d bookings and %d events for %d orders: %v", bookings, events, orders, err)
	}
}

type testBroker struct {
	url, replicaURL string
	restart, crash  func()
}

// newBroker only starts its own RabbitMQ in a soak, because that is slow. Otherwise its faults cut the connections.
func newBroker(t *testing.T) testBroker {
	if soak.Full {
		node := services.OwnRabbitMQ(t)
		return testBroker{node.URL, node.URL, func() { node.Stop(); node.Start() }, func() { node.Kill(); node.Start() }}
	}
	direct := services.RabbitMQ(t)
	proxied := must(url.Parse(direct))
	proxy := fault.NewProxy(t, proxied.Host)
	proxied.Host = proxy.Addr()
	cut := func() { proxy.Cut(); time.Sleep(time.Second); proxy.Restore() }
	return testBroker{direct, proxied.String(), cut, cut}
}

// publish declares the queue, and returns its state. It waits until RabbitMQ has confirmed the orders.
func publish(t *testing.T, broker string, first, last int) amqp091.Queue {
	t.Helper()
	conn := must(amqp091.Dial(broker))
	defer conn.Close()
	channel := must(conn.Channel())
	arguments := amqp091.Table{"x-queue-type": "quorum", "x-delivery-limit": 20} // the default of RabbitMQ 4
	queue := must(channel.QueueDeclare("orders", true, false, false, false, arguments))
	if err := channel.Confirm(false); err != nil {
		t.Fatal(err)
	}
	var confirms []*amqp091.DeferredConfirmation
	send := func(id int) {
		message := amqp091.Publishing{MessageId: fmt.Sprint("order-", id), Body: fmt.Appendf(nil, `{"id": %d, "cents": 995}`, id)}
		confirms = append(confirms, must(channel.PublishWithDeferredConfirm("", "orders", false, false, message)))
	}
	for id := first; id <= last; id++ {
		send(id)
		if id%10 == 0 {
			send(id / 2)
		}
	}
	for _, confirm := range confirms {
		if !confirm.Wait() {
			t.Fatal("RabbitMQ didn't confirm an order")
		}
	}
	return queue
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
