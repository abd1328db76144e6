//go:build system || soak

package main

import (
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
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
	"github.com/waybill-go/waybill/store/postgres"
)

func TestManualHasThisCode(t *testing.T) {
	page, source := must(os.ReadFile("../../docs/rabbitmq-inbox.md")), must(os.ReadFile("main.go"))
	for _, block := range regexp.MustCompile("(?ms)^```go\n(.*?)^```$").FindAllSubmatch(page, -1) {
		if !strings.Contains(string(source), string(block[1])) {
			t.Errorf("main.go doesn't have this example of the manual:\n%s", block[1])
		}
	}
}

func TestAnEmptyPaymentIsRefused(t *testing.T) {
	for _, body := range []string{"null", "{}"} {
		if _, err := toEvent(amqp091.Delivery{Body: []byte(body)}); err == nil {
			t.Errorf("%s has become a payment", body)
		}
	}
}

// badRelease is the example with a bug, which makes it fail for every message.
func badRelease(t *testing.T) (overlay string) {
	const good = "if payment.ID == 0 {"
	source, dir := string(must(os.ReadFile("main.go"))), t.TempDir()
	files := map[string]string{
		"main.go":      strings.Replace(source, good, "if payment.ID != 0 {", 1),
		"overlay.json": fmt.Sprintf(`{"Replace": {"main.go": %q}}`, filepath.Join(dir, "main.go")),
	}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil || !strings.Contains(source, good) {
			t.Fatal("could not plant the bug: ", err)
		}
	}
	return "-overlay=" + filepath.Join(dir, "overlay.json")
}

func build(t *testing.T, flags ...string) (program string) {
	program = filepath.Join(t.TempDir(), "inbox")
	if out, err := exec.Command("go", slices.Concat([]string{"build", "-ldflags=-s", "-o", program}, flags, []string{"."})...).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return program
}

const accounts = 20

// endLeases saves the wait for the leases of replicas that were killed together with the database.
const endLeases = `UPDATE waybill.delivery SET lease_expires_at = now()
	WHERE lease_expires_at > now() AND claimed_at < now() - interval '10 s'`

// Three replicas run the service. Each round publishes some payments, and causes a fault as soon as the first is booked.
// Every tenth message is followed by a copy of an earlier one, and every hundredth commit of a booking fails.
func TestEachPaymentIsBookedOnceAndInOrder(t *testing.T) {
	orders, rounds := soak.Size(600, 10_000), soak.Size(6, 21)
	good, bad := build(t), build(t, badRelease(t))
	program := good
	broker := newBroker(t)
	publish(t, broker.url, 1, 0)
	database := services.OwnPostgres(t)
	database.Exec(`ALTER ROLE waybill SET search_path = public`) // or the role would use the schema of the same name
	database.Exec(`CREATE TABLE bookings (payment bigint, cents bigint, place bigserial)`, `CREATE SEQUENCE commits`,
		`CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS
		 'BEGIN IF nextval(''commits'') % 100 = 0 THEN RAISE ''try again''; END IF; RETURN NULL; END'`,
		`CREATE CONSTRAINT TRIGGER fail AFTER INSERT ON bookings INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION fail()`)
	pool := services.Pool(t, database.URL)

	must(postgres.Migrate(t.Context(), pool))

	var replicas [3]*process.Process
	supervise := func() {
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
			_, _ = pool.Exec(t.Context(), endLeases)
			return pool.QueryRow(t.Context(), "SELECT "+condition).Scan(&met) == nil && met
		})
	}
	deploy := func(release string) {
		program = release
		for _, replica := range replicas {
			replica.Signal(syscall.SIGTERM)
			if !replica.Wait(time.Minute) {
				t.Fatalf("a replica doesn't stop:\n%s", replica.Log())
			}
			supervise()
		}
	}
	var published int
	publishUpTo := func(last int) {
		publish(t, broker.url, published+1, last)
		published = last
	}
	outage := soak.Size(time.Second, 5*time.Second)
	faults := []func(){
		func() { replicas[0].Kill(); replicas[1].Kill(); replicas[2].Kill() },
		func() { database.Crash(); time.Sleep(outage); database.Start() },
		func() { deploy(good) },
		func() {
			deploy(bad)
			publishUpTo(published + orders/rounds/4)
			await("the bad release sets messages aside", "count(*) > 0 FROM waybill.delivery WHERE receiver = 'inbox.payments'")
			deploy(good)
		},
		broker.restart,
		func() { database.Stop(); replicas[0].Kill(); supervise(); time.Sleep(outage); database.Start() },
		broker.crash, // last, because RabbitMQ 3.10 can lose a queue that is new
	}
	for round := range rounds {
		first, last := published+1, (round+1)*orders/rounds
		publishUpTo((first + last) / 2)
		await("a booking of this round", fmt.Sprint("max(payment) >= ", first, " FROM bookings"))
		publishUpTo(last) // so that the fault also meets messages that aren't stored yet
		faults[round%len(faults)]()
	}
	await("all bookings", fmt.Sprint("count(DISTINCT payment) = ", published, " FROM bookings"))
	await("all deliveries", "count(*) = 0 FROM waybill.delivery")
	var bookings, late int
	count := fmt.Sprint(`SELECT count(*), count(*) FILTER (WHERE payment < before) FROM (
		SELECT payment, lag(payment) OVER (PARTITION BY payment % `, accounts, ` ORDER BY place) AS before FROM bookings) AS b`)
	if err := pool.QueryRow(t.Context(), count).Scan(&bookings, &late); err != nil || bookings != published || late > 0 {
		t.Errorf("%d bookings for %d payments, %d of them out of order: %v", bookings, published, late, err)
	}
	if confirmed := readConfirmations(t, broker.url); len(confirmed) != published {
		t.Errorf("%d payments are confirmed, want %d", len(confirmed), published)
	}
}

// readConfirmations returns the bodies, because a message can arrive twice.
func readConfirmations(t *testing.T, broker string) map[string]bool {
	conn := must(amqp091.Dial(broker))
	defer conn.Close()
	channel, bodies := must(conn.Channel()), map[string]bool{}
	for {
		message, found, err := channel.Get("booked", true)
		if err != nil {
			t.Fatal(err)
		}
		if !found {
			return bodies
		}
		bodies[string(message.Body)] = true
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

// publish declares the queues, and waits until RabbitMQ has confirmed the payments.
func publish(t *testing.T, broker string, first, last int) {
	t.Helper()
	conn := must(amqp091.Dial(broker))
	defer conn.Close()
	channel := must(conn.Channel())
	arguments := amqp091.Table{"x-queue-type": "quorum", "x-delivery-limit": 20} // the default of RabbitMQ 4
	must(channel.QueueDeclare("payments", true, false, false, false, arguments))
	must(channel.QueueDeclare("booked", true, false, false, false, nil))
	if err := channel.Confirm(false); err != nil {
		t.Fatal(err)
	}
	var confirms []*amqp091.DeferredConfirmation
	send := func(id int) {
		body := fmt.Appendf(nil, `{"id": %d, "account": "a%d", "cents": 995}`, id, id%accounts)
		message := amqp091.Publishing{MessageId: fmt.Sprint("payment-", id), Body: body}
		confirms = append(confirms, must(channel.PublishWithDeferredConfirm("", "payments", false, false, message)))
	}
	for id := first; id <= last; id++ {
		send(id)
		if id%10 == 0 {
			send(id / 2)
		}
	}
	for _, confirm := range confirms {
		if !confirm.Wait() {
			t.Fatal("RabbitMQ didn't confirm a payment")
		}
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
