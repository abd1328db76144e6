//go:build (system || soak) && linux

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/cli"
	"github.com/waybill-go/waybill/internal/connect/wire"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/soak"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func init() {
	programs["gallery"] = func() int { return cli.Main(gallery()) }
	programs["gallery-outbox"] = func() int {
		fmt.Fprintln(os.Stderr, serveGalleryTasks(context.Background()))
		return 1
	}
}

// galleryFault names a file. While it exists, each thumbnail ends its process.
const galleryFault = "GALLERY_FAULT"

func galleryJob(kind string) error {
	if _, err := os.Stat(os.Getenv(galleryFault)); err == nil && kind == "thumb" {
		time.Sleep(500 * time.Millisecond)
		os.Exit(3)
	}
	return nil
}

func gallery() *waybill.Registry {
	reg := waybill.NewRegistry("shop")
	reg.AddLane(waybill.DefaultLane, waybill.LaneOptions{QueueLease: 20 * time.Second})
	for _, kind := range []string{"mail", "thumb"} {
		reg.Add(waybill.Receiver{Key: kind, Event: kind, Run: func(context.Context, *waybill.Delivery) error { return galleryJob(kind) }})
	}
	return reg
}

func serveGalleryTasks(ctx context.Context) error {
	st, _, err := wire.OpenStore(ctx, wire.StoreOptions{URL: os.Getenv("WAYBILL_STORE"), Registry: waybill.NewRegistry("shop"), Conns: 4})
	if err != nil {
		return err
	}
	redis, err := asynq.ParseRedisURI(os.Getenv("WAYBILL_BACKEND"))
	if err != nil {
		return err
	}
	config := asynq.Config{Concurrency: 10}
	outbox, err := waybillasynq.NewOutbox(st, redis, config, waybillasynq.OutboxOptions{Quarantine: slices.Contains(os.Args, "--quarantine=true")})
	if err != nil {
		return err
	}
	handle := func(_ context.Context, task *asynq.Task) error { return galleryJob(task.Type()) }
	if err := asynq.NewServer(redis, config).Start(outbox.Handler(asynq.HandlerFunc(handle))); err != nil {
		return err
	}
	return outbox.Run(ctx)
}

// crashLoop is a gallery with a supervisor that restarts it, and an operator who only reads the status.
type crashLoop struct {
	*testBundle
	command []string
	server  *process.Process
	send    func(kind string) error
	sent    int // of each kind
}

// until supervises the server until the condition is true.
func (c *crashLoop) until(what string, condition func() bool) {
	c.Helper()
	for began := time.Now(); !condition(); time.Sleep(2 * time.Second) {
		if time.Since(began) > patience {
			c.Fatalf("waited in vain for %s:\n%s", what, c.run("bridge", "status"))
		}
		if c.server == nil || !c.server.Running() {
			c.server = c.start(c.command[0], c.command[1:]...)
		}
	}
}

// advice returns the command that the status prints for a problem, or "".
func (c *crashLoop) advice(kind string) string {
	var report ops.Report
	c.must(json.Unmarshal([]byte(c.run("bridge", "status", "--json")), &report))
	if i := slices.IndexFunc(report.Problems, func(p ops.Problem) bool { return p.Kind == kind }); i >= 0 {
		if tieWithMail.MatchString(report.Problems[i].Text) {
			return strings.Replace(report.Problems[i].Fix, " mail", " thumb", 1)
		}
		return report.Problems[i].Fix
	}
	return ""
}

// On a slow machine, every crash can come before a mail is acknowledged. The operator then pauses the next suspect.
var tieWithMail = regexp.MustCompile(`running (?:task type )?mail [^(]*\(\d+ lost, 0 finished\).*thumb`)

func (c *crashLoop) follow(line string) {
	c.Helper()
	c.Logf("$ %s\n%s", line, c.run("bridge", strings.Fields(line)[1:]...))
}

// awaitSuccesses follows the advice for the runs that the crashes have left behind.
func (c *crashLoop) awaitSuccesses(want int) {
	c.Helper()
	c.until(fmt.Sprint(want, " successes"), func() bool {
		if fix := c.advice("lost_runs"); fix != "" {
			c.follow(fix)
		}
		n, err := c.store.Matching(c.Context(), store.CountRequest{Filter: store.Filter{Status: waybill.Succeeded}})
		c.must(err)
		return n == want
	})
}

func (c *crashLoop) sendBoth() {
	c.must(c.send("mail"))
	c.must(c.send("thumb"))
	c.sent++
}

func TestCrashLoop(t *testing.T) {
	t.Parallel()
	for _, queue := range soak.First(1, []string{"outbox", "local", "asynq", "river", "rabbitmq"}) {
		for _, kind := range soak.First(1, stores.Kinds()) {
			for _, problem := range []string{"crashing", "quarantined"} {
				t.Run(queue+"/"+kind.Name+"/"+problem, func(t *testing.T) {
					parallelButBusy(t) // it starts a process every second or two
					c := newCrashLoop(t, kind.New(t, stores.Options{Shared: true}), queue)
					c.command = append(c.command, fmt.Sprint("--quarantine=", problem == "quarantined"))
					c.repair(problem)
				})
			}
		}
	}
}

func newCrashLoop(t *testing.T, db *stores.Database, queue string) *crashLoop {
	c := &crashLoop{testBundle: &testBundle{T: t, store: db.Open(gallery()), queue: "local:"}, command: []string{"gallery", "run"}}
	switch queue {
	case "asynq", "outbox":
		c.queue = services.OwnRedis(t).URL
	case "river":
		c.queue = "river+" + services.Postgres(t)
	case "rabbitmq":
		c.queue = services.RabbitMQ(t)
	}
	c.env = []string{"WAYBILL_STORE=" + db.URL(), "WAYBILL_BACKEND=" + c.queue}
	c.run("bridge", "migrate")
	c.send = func(kind string) error {
		_, err := c.store.FireAll(t.Context(), waybill.Event{Name: kind, Payload: []byte(`{}`)})
		return err
	}
	if queue == "outbox" {
		redis, err := asynq.ParseRedisURI(c.queue)
		c.must(err)
		outbox, err := waybillasynq.NewOutbox(c.store, redis, asynq.Config{})
		c.must(err)
		t.Cleanup(func() { outbox.Close() })
		c.command = []string{"gallery-outbox"}
		c.send = func(kind string) error {
			_, err := outbox.EnqueueNow(t.Context(), asynq.NewTask(kind, nil))
			return err
		}
	}
	return c
}

func (c *crashLoop) repair(problem string) {
	fault := c.file("")
	c.env = append(c.env, galleryFault+"="+fault)
	var fix string
	c.until("the problem "+problem, func() bool {
		if c.sent < 4 {
			c.sendBoth()
			return false
		}
		fix = c.advice(problem)
		return fix != ""
	})
	if !strings.HasSuffix(fix, " thumb") {
		c.Fatalf("the status advises %s", fix)
	}
	if problem == "crashing" {
		c.follow(fix)
		fix = strings.Replace(fix, "pause --reason crashes", "resume", 1)
	}
	c.sendBoth()
	c.awaitSuccesses(c.sent)
	c.must(os.Remove(fault))
	c.follow(fix)
	if fix := c.advice("crashing"); fix != "" {
		c.Fatalf("after the repair, the status advises %s", fix)
	}
	c.awaitSuccesses(2 * c.sent)
}
