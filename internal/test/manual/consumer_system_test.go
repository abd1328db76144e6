//go:build system || soak

package manual_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"
	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/internal/test/services"
)

var exampleCommand = regexp.MustCompile(`(?m)^    bin/([^&\n]+)(&?)`)

// TestConsumerExample runs the commands of consumer.md with each queue, and once more with a namespace, which changes the
// names of the queues.
func TestConsumerExample(t *testing.T) {
	t.Parallel()
	bin := t.TempDir()
	if out, err := exec.Command("go", "build", "-ldflags=-s", "-o", bin, repository+"/examples/consumer/...").CombinedOutput(); err != nil {
		t.Fatalf("build the example: %v\n%s", err, out)
	}
	for _, setup := range []string{"asynq", "river", "rabbitmq", "asynq,shop", "river,shop", "rabbitmq,shop"} {
		t.Run(setup, func(t *testing.T) {
			t.Parallel()
			name, namespace, _ := strings.Cut(setup, ",")
			b, database := &consumerBundle{T: t}, services.Postgres(t)
			queue, enqueueReport := b.exampleQueue(name, database)
			var consumer *process.Process
			for _, line := range exampleCommand.FindAllStringSubmatch(pages(t)[consumerPage], -1) {
				args := strings.Fields(strings.NewReplacer("asynq", name, "'", "").Replace(line[1]))
				cmd := exec.Command(filepath.Join(bin, args[0]), args[1:]...)
				cmd.Env = append(os.Environ(), "WAYBILL_STORE="+database, "WAYBILL_BACKEND="+queue, "WAYBILL_NAMESPACE="+namespace)
				p, err := process.Start(cmd)
				b.must(err)
				defer p.Kill()
				if line[2] == "" && (!p.Wait(time.Minute) || p.Status() != 0) {
					t.Fatalf("%s has failed:\n%s", line[1], p.Log())
				}
				if args[0] == name {
					consumer = p
				}
			}
			enqueueReport()
			for _, text := range []string{"receipt sent", "CRM notified", "report written"} {
				poll.Until(t, text, func() bool { return strings.Contains(consumer.Log(), text) || !consumer.Running() })
			}
			ran := consumer.Running()
			consumer.Signal(syscall.SIGTERM)
			if !ran || !consumer.Wait(time.Minute) || consumer.Status() != 0 {
				t.Errorf("the consumer doesn't stop as it should:\n%s", consumer.Log())
			}
		})
	}
}

// exampleQueue returns the URL of a queue, and a function that enqueues one of the example's own jobs.
func (b *consumerBundle) exampleQueue(name, database string) (url string, enqueue func()) {
	switch name {
	case "asynq":
		url = services.OwnRedis(b.T).URL
		return url, func() {
			redis, err := hibiken.ParseRedisURI(url)
			b.must(err)
			client := hibiken.NewClient(redis)
			defer client.Close()
			_, err = client.Enqueue(hibiken.NewTask("report", nil))
			b.must(err)
		}
	case "river":
		return "river:", func() {
			services.PostgresExec(b.T, database, "INSERT INTO river_job (kind, args, max_attempts) VALUES ('report', '{}', 1)")
		}
	}
	url = services.RabbitMQ(b.T)
	connection, err := amqp091.Dial(url)
	b.must(err)
	b.Cleanup(func() { b.must(connection.Close()) })
	channel, err := connection.Channel()
	b.must(err)
	_, err = channel.QueueDeclare("reports", true, false, false, false, amqp091.Table{"x-queue-type": "quorum"})
	b.must(err)
	return url, func() { b.must(channel.Publish("", "reports", false, false, amqp091.Publishing{})) }
}
