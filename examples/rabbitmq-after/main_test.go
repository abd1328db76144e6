//go:build system || soak

package main

import (
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/jackc/pgx/v5"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill/internal/test/loopback"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/internal/test/services"
)

// The second of three orders rolls back. Only the shop with an outbox does not send its messages.
func TestShops(t *testing.T) {
	t.Parallel()
	programs := t.TempDir()
	if out, err := exec.Command("go", "build", "-ldflags=-s", "-o", programs, ".", "../rabbitmq-before").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for program, want := range map[string][]string{
		"rabbitmq-before": {`{"id":1}`, `{"id":2}`, `{"id":3}`, "Thank you to ada", "Thank you to ", "Thank you to bob"},
		"rabbitmq-after":  {`{"id":1}`, `{"id":3}`, "Thank you to ada", "Thank you to bob"},
	} {
		t.Run(program, func(t *testing.T) {
			t.Parallel()
			broker := services.RabbitMQ(t)
			placed, mails := consume(t, broker)
			place := start(t, filepath.Join(programs, program), broker)
			place("ada", http.StatusOK)
			place("", http.StatusInternalServerError)
			place("bob", http.StatusOK)
			var got []string
			for range len(want) / 2 {
				got = append(got, string((<-placed).Body))
			}
			for range len(want) / 2 {
				d := <-mails
				got = append(got, string(d.Body)+" to "+d.Headers["to"].(string))
			}
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("messages (-want +got):\n%s", diff)
			}
		})
	}
}

// consume returns the messages that the shop publishes.
func consume(t *testing.T, broker string) (placed, mails <-chan amqp.Delivery) {
	t.Helper()
	conn, err := amqp.Dial(broker)
	must(t, err)
	t.Cleanup(func() { conn.Close() })
	channel, err := conn.Channel()
	must(t, err)
	for _, queue := range []string{"invoices", "mails"} {
		_, err := channel.QueueDeclare(queue, true, false, false, false, nil)
		must(t, err)
	}
	must(t, channel.ExchangeDeclare("orders", "topic", true, false, false, false, nil))
	must(t, channel.QueueBind("invoices", "order.*", "orders", false, nil))
	placed, err = channel.Consume("invoices", "", true, false, false, false, nil)
	must(t, err)
	mails, err = channel.Consume("mails", "", true, false, false, false, nil)
	must(t, err)
	return placed, mails
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// start starts a shop. The function that it returns places an order.
func start(t *testing.T, program, broker string) (place func(email string, status int)) {
	t.Helper()
	database := services.Postgres(t)
	db, err := pgx.Connect(t.Context(), database)
	must(t, err)
	_, err = db.Exec(t.Context(), "CREATE TABLE orders (id bigint GENERATED ALWAYS AS IDENTITY, email text)")
	must(t, err)
	db.Close(t.Context())
	address, err := loopback.Reserve()
	must(t, err)
	cmd := exec.Command(program)
	cmd.Env = append(os.Environ(), "DATABASE_URL="+database, "RABBITMQ_URL="+broker, "ADDR="+address)
	shop, err := process.Start(cmd)
	must(t, err)
	t.Cleanup(shop.Kill)
	return func(email string, status int) {
		t.Helper()
		poll.Until(t, "the shop answers", func() bool {
			if !shop.Running() {
				t.Fatalf("the shop has ended: %s", shop.Log())
			}
			answer, err := http.PostForm("http://"+address+"/orders", url.Values{"email": {email}})
			if err != nil {
				return false
			}
			answer.Body.Close()
			if answer.StatusCode != status {
				t.Fatalf("order of %q: status %s", email, answer.Status)
			}
			return true
		})
	}
}
