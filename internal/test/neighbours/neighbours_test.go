//go:build system || soak

package neighbours_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/internal/test/release"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
)

const orders = 10

func TestEachJobRunsInItsOwnService(t *testing.T) {
	t.Parallel()
	stores.EachOnWallClock(t, func(t *testing.T, db *stores.Database) { shareOneDatabase(t, db, db.URL()) }, stores.Options{Shared: true})
	t.Run("pgbouncer", func(t *testing.T) {
		t.Parallel()
		db := stores.Postgres(t, stores.Options{Shared: true})
		shareOneDatabase(t, db, services.OwnPgBouncer(t, db.URL()))
	})
}

func shareOneDatabase(t *testing.T, db *stores.Database, url string) {
	db.Open(waybill.NewRegistry(""))
	w := &town{T: t, db: db, url: url}
	w.program, w.bridge = release.Build(t, release.Checkout, "internal/test/neighbours/program"), release.Build(t, release.Checkout, "cmd/bridge")
	shop, billing := w.newService("shop"), w.newService("billing")

	// Both APIs start before their workers.
	shop.order(orders)
	db.Exec(`UPDATE #event SET service = NULL WHERE name = 'waybill.rabbitmq'`) // as 0.14.0 leaves them
	billing.order(orders)
	shop.start()
	w.awaitRuns(shop, "mail", "shop", orders)
	billing.start()
	poll.Until(t, "the status reports all collisions", func() bool {
		status := w.command("status")
		return !slices.ContainsFunc([]string{"receiver mail", "queue default", "schedule cleanup"}, func(name string) bool {
			return !strings.Contains(status, name+" belongs to the service shop, so it doesn't run")
		})
	})
	shop.order(orders)
	billing.order(orders)
	for _, s := range []*service{shop, billing} {
		s.sendPayments()
		w.awaitRuns(s, "payment", s.name, orders)
	}
	w.awaitRuns(shop, "mail", "shop", 2*orders)
	w.awaitRuns(shop, "task", "shop", 2*orders)
	shop.awaitMessages("shop", 2*orders)
	billing.awaitMessages("billing", 2*orders)
	poll.Until(t, "each service has retried its own junk", func() bool {
		return db.Count("delivery WHERE receiver = 'inbox.in' AND last_error LIKE '%shop can%'") == 1 &&
			db.Count("delivery WHERE receiver = 'inbox.in@billing' AND last_error LIKE '%billing can%'") == 1
	})

	// A cron job with a stock bridge declares the same name, and would keep nothing.
	receivers := filepath.Join(t.TempDir(), "receivers.yaml")
	w.must(os.WriteFile(receivers, []byte("service: cron\nreceivers:\n- {key: mail, event: order.placed, exec: ['false']}\n"), 0o600))
	events := db.Count("event")
	w.command("relay", "--once", "--backend", "local", "--receivers", receivers, "--keep", "1s")
	if after := db.Count("event"); after < events {
		t.Errorf("%d of %d events are left", after, events)
	}

	// The shop gets a new name and a new broker in one rolling deploy.
	w.command("hand-over", "--from", "shop", "--to", "store")
	renamed := w.newService("store")
	renamed.own, renamed.redis = shop.own, shop.redis
	renamed.start()
	poll.Until(t, "the new process runs", func() bool { return strings.Contains(renamed.worker.Log(), "relay started") })
	shop.stop()
	renamed.order(orders)
	w.awaitRuns(renamed, "mail", "store", orders)
	w.awaitRuns(renamed, "task", "store", orders)
	renamed.awaitMessages("store", orders)

	// The second service takes over the names, and gets the work that has been waiting.
	renamed.stop()
	w.command("hand-over", "--receiver", "mail", "--to", "billing")
	w.command("hand-over", "--queue", "default", "--to", "billing")
	w.command("hand-over", "--schedule", "cleanup", "--to", "billing")
	w.awaitRuns(billing, "mail", "billing", 2*orders)
	w.awaitRuns(billing, "task", "billing", 2*orders)
	poll.Until(t, "the schedule has moved", func() bool { return strings.Contains(billing.worker.Output(), "ran cleanup") })

	for _, s := range []*service{shop, billing, renamed} {
		for line := range strings.Lines(s.worker.Output()) {
			if strings.Contains(line, "of billing") != (s == billing) {
				t.Errorf("the wrong service has run a job: %s", line)
			}
		}
	}
	w.awaitRuns(billing, "payment", "billing", orders)
}

type town struct {
	*testing.T
	db                   *stores.Database
	url, program, bridge string
}

func (w *town) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

// command runs a stock bridge without a service. The status exits with an error if it has problems.
func (w *town) command(args ...string) string {
	w.Helper()
	output, err := exec.Command(w.bridge, append(args, "--store", w.url)...).CombinedOutput()
	if err != nil && args[0] != "status" {
		w.Fatalf("bridge %s: %v\n%s", args, err, output)
	}
	return string(output)
}

func (w *town) awaitRuns(s *service, job, from string, want int) {
	w.Helper()
	line := fmt.Sprintf("%s ran %s of %s\n", s.name, job, from)
	poll.Until(w, line, func() bool { return strings.Count(s.worker.Output(), line) >= want })
	if got := strings.Count(s.worker.Output(), line); got != want {
		w.Errorf("%d times, want %d: %s", got, want, line)
	}
}

type service struct {
	*town
	name, own, redis, amqp string
	channel                *amqp091.Channel
	worker                 *process.Process
}

func (w *town) newService(name string) *service {
	s := &service{town: w, name: name, own: name + ".payment", redis: services.OwnRedis(w).URL, amqp: services.RabbitMQ(w)}
	connection, err := amqp091.Dial(s.amqp)
	w.must(err)
	w.Cleanup(func() { connection.Close() })
	s.channel, err = connection.Channel()
	w.must(err)
	for _, queue := range []string{"in", "out"} {
		_, err := s.channel.QueueDeclare(queue, true, false, false, false, nil)
		w.must(err)
	}
	return s
}

func (s *service) args(more ...string) []string {
	return append([]string{"-service", s.name, "-own", s.own, "-store", s.url, "-redis", s.redis, "-amqp", s.amqp}, more...)
}

func (s *service) order(n int) {
	s.Helper()
	if output, err := exec.Command(s.program, s.args("-orders", fmt.Sprint(n))...).CombinedOutput(); err != nil {
		s.Fatalf("the API of %s: %v\n%s", s.name, err, output)
	}
}

func (s *service) start() {
	worker, err := process.Start(exec.Command(s.program, s.args()...))
	s.must(err)
	s.worker = worker
	s.Cleanup(func() {
		if worker.Kill(); s.Failed() {
			s.Logf("the log of %s:\n%s", s.name, worker.Log())
		}
	})
}

func (s *service) stop() {
	s.Helper()
	if s.worker.Signal(syscall.SIGTERM); !s.worker.Wait(time.Minute) {
		s.Fatalf("%s doesn't stop", s.name)
	}
}

// sendPayments sends every service the same messages, each of them twice.
func (s *service) sendPayments() {
	for n := range 2 * orders {
		s.must(s.channel.Publish("", "in", true, false, amqp091.Publishing{MessageId: fmt.Sprint("payment-", n/2)}))
	}
	s.must(s.channel.Publish("", "in", true, false, amqp091.Publishing{MessageId: "junk", Body: []byte("junk")}))
}

func (s *service) awaitMessages(from string, want int) {
	s.Helper()
	got := 0
	poll.Until(s, "the broker of "+s.name+" has its messages", func() bool {
		for {
			message, found, err := s.channel.Get("out", true)
			if s.must(err); !found {
				return got >= want
			}
			if got++; string(message.Body) != from {
				s.Errorf("the broker of %s has got a message of %s", s.name, message.Body)
			}
		}
	})
}
