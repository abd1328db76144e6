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

	"github.com/waybill-go/waybill/internal/test/loopback"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/internal/test/services"
)

var (
	exampleCommand = regexp.MustCompile(`(?m)^    bin/([^&\n]+)(&?)`)
	exampleRequest = regexp.MustCompile(`(?m)^    curl .*`)
)

// TestConsumerExample runs the commands of consumer.md with each queue.
func TestConsumerExample(t *testing.T) {
	t.Parallel()
	bin := t.TempDir()
	if out, err := exec.Command("go", "build", "-ldflags=-s", "-o", bin, repository+"cmd/bridge", repository+"examples/consumer/...").CombinedOutput(); err != nil {
		t.Fatalf("build the example: %v\n%s", err, out)
	}
	for _, name := range []string{"asynq", "river", "rabbitmq"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b, database := &consumerBundle{T: t}, services.Postgres(t)
			queue, enqueueReport := b.exampleQueue(name, database)
			address, err := loopback.Reserve()
			b.must(err)
			var consumer *process.Process
			for _, line := range exampleCommand.FindAllStringSubmatch(pages(t)[consumerPage], -1) {
				args := strings.Fields(strings.ReplaceAll(line[1], "asynq", name))
				cmd := exec.Command(filepath.Join(bin, args[0]), args[1:]...)
				cmd.Env = append(os.Environ(), "WAYBILL_STORE="+database, "WAYBILL_BACKEND="+queue, "SHOP_ADDR="+address)
				p, err := process.Start(cmd)
				b.must(err)
				defer p.Kill()
				if line[2] == "" && (!p.Wait(time.Minute) || p.Status() != 0) {
					t.Fatalf("%s has failed:\n%s", line[1], p.Log())
				}
				if text, isServer := map[string]string{name: "worker started", "api": "listening"}[args[0]]; isServer {
					poll.Until(t, text, func() bool { return strings.Contains(p.Log(), text) })
				}
				if args[0] == name {
					consumer = p
				}
			}
			curl := strings.Fields(strings.Replace(exampleRequest.FindString(pages(t)[consumerPage]), "localhost:8080", address, 1))
			b.must(exec.Command(curl[0], append(curl[1:], "--fail", "--noproxy", "*", "--max-time", "60")...).Run())
			want := []string{"receipt sent", "CRM notified"}
			if enqueueReport != nil {
				enqueueReport()
				want = append(want, "report written")
			}
			for _, text := range want {
				poll.Until(t, text, func() bool { return strings.Contains(consumer.Log(), text) || !consumer.Running() })
			}
			if name == "asynq" { // Asynq's quiet stop, for the shop's server and that of the lanes
				consumer.Signal(syscall.SIGTSTP)
				poll.Until(t, "the quiet stop", func() bool { return strings.Count(consumer.Log(), "Processor stopped") == 2 })
			}
			ran := consumer.Running()
			consumer.Signal(syscall.SIGTERM)
			if !ran || !consumer.Wait(time.Minute) || consumer.Status() != 0 {
				t.Errorf("the consumer doesn't stop as it should:\n%s", consumer.Log())
			}
		})
	}
}

// exampleQueue returns the URL of a queue, and a function that enqueues one of the example's own jobs if it has any.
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
	return services.RabbitMQ(b.T), nil
}
