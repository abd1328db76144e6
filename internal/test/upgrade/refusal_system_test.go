//go:build system || soak

package upgrade_test

import (
	"context"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"
	"github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/batch"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/release"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/schedule"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/mysql"
	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/worker"
)

const advice = "run `bridge migrate`"

// onOlderTables runs a test on one recording of each older format. SQLite isn't here, because it migrates when it is opened.
func onOlderTables(t *testing.T, test func(b *testBundle)) {
	t.Parallel()
	for _, kind := range []string{"postgres", "mysql"} {
		seen := map[int]bool{}
		for _, name := range recordingsOf(t, kind) {
			t.Run(kind+"/"+name, func(t *testing.T) {
				b := setup(t, kind).load(name)
				state := b.inspect()
				if state.Current() || seen[state.Format] {
					return
				}
				seen[state.Format] = true
				t.Parallel()
				test(b)
			})
		}
	}
}

// expectNoChange calls f, and compares the tables and their rows before and afterwards.
func (b *testBundle) expectNoChange(f func()) {
	b.Helper()
	format, rows, definitions := b.inspect().Format, b.allRows(), b.definitions()
	f()
	b.equal("format", b.inspect().Format, format)
	b.equal("rows", b.allRows(), rows)
	b.equal("definitions", b.definitions(), definitions)
}

func isRefusal(text string) bool {
	return strings.Contains(text, "the tables have format") && strings.Contains(text, advice)
}

// newUnchecked creates a store that only checks the tables when it is first used.
func (b *testBundle) newUnchecked(reg *waybill.Registry) store.Store {
	b.Helper()
	if b.kind == "mysql" {
		st, err := mysql.New(services.MySQLDSN(b, b.source), reg, mysql.Options{Keep: -1, Logger: quiet})
		b.must(err)
		b.Cleanup(func() { st.Close() })
		return st
	}
	st, err := postgres.NewFromURL(b.source, reg, postgres.Options{Keep: -1, Logger: quiet})
	b.must(err)
	b.Cleanup(func() { st.Close() })
	return st
}

func errorOf[T any](_ T, err error) error { return err }

func TestCallsRefuseOlderTables(t *testing.T) {
	onOlderTables(t, func(b *testBundle) {
		ctx, ann := b.Context(), ops.Action{By: "ann", Reason: "a test"}
		waybill.EveryKey(b.options.Registry, "scan", func(string, time.Time) (waybill.Event, error) { return newEvent, nil })
		st := b.newUnchecked(b.options.Registry)
		tasks, err := asynq.NewOutbox(st, services.NewRedisClient(b, services.Redis(b)), hibiken.Config{}, asynq.OutboxOptions{Logger: quiet})
		b.must(err)
		defer tasks.Close()
		messages, err := amqp.NewOutbox(st, services.RabbitMQ(b), amqp.OutboxOptions{Logger: quiet})
		b.must(err)
		r, err := relay.New(relay.Config{Store: st, Backend: local.New(), Logger: quiet})
		b.must(err)

		b.expectNoChange(func() {
			sqlTx, err := b.db.Begin()
			b.must(err)
			defer sqlTx.Rollback()
			tx, task, failed := waybill.FromSQL(sqlTx), hibiken.NewTask("mail", nil), store.Filter{Status: waybill.Failed}
			_, _, cancelErr := ops.Cancel(ctx, st, store.Filter{Receiver: "pending"}, ann)
			_, _, listErr := ops.List(ctx, st, failed)
			for call, err := range map[string]error{
				"Open":         b.openError(),
				"bridge.Check": bridge.Check(ctx, st, local.New()),
				"Fire":         errorOf(st.Fire(ctx, tx, newEvent)),
				"FireAll":      errorOf(st.FireAll(ctx, newEvent)),
				"Transaction":  st.Transaction(ctx, "", func(context.Context, any, store.Store) error { return nil }),
				"Enqueue":      errorOf(tasks.Enqueue(ctx, tx, task)),
				"Unique":       errorOf(tasks.Enqueue(ctx, tx, task, hibiken.Unique(time.Hour))),
				"EnqueueNow":   errorOf(tasks.EnqueueNow(ctx, task)),
				"Publish":      messages.Publish(ctx, tx, "", "orders", false, false, amqp091.Publishing{}),
				"PublishNow":   messages.PublishNow(ctx, "", "orders", false, false, amqp091.Publishing{}),
				"batch.Start":  errorOf(batch.Start(ctx, st, tx, newEvent, []int64{1})),
				"schedule.Set": schedule.Set(ctx, st, tx, "scan", "acme", "@hourly"),
				"schedule.Get": errorOf(schedule.Get(ctx, st, "scan", "acme")),
				"Relay.Once":   errorOf(r.Once(ctx, 0)),
				"ops.Status":   errorOf(ops.Status(ctx, st, nil)),
				"ops.List":     listErr,
				"ops.Delivery": errorOf(ops.Delivery(ctx, st, 1, true)),
				"ops.Retry":    errorOf(retriedOnly(ops.Retry(ctx, st, failed, ann))),
				"ops.Cancel":   cancelErr,
				"ops.Replay":   errorOf(ops.ReplayAll(ctx, st, ops.ReplayRequest{Receivers: []string{"pending"}, Events: store.EventFilter{IDs: []int64{1}}}, ann)),
				"ops.Pause":    errorOf(ops.Pause(ctx, st, store.PauseRequest{Lane: "default", By: "ann", Reason: "a test"})),
				"ops.Resume":   errorOf(ops.Resume(ctx, st, "mail", "", ann)),
				"ops.Prune":    errorOf(ops.Prune(ctx, st, time.Hour, 0, ann)),
				"ops.Limits":   errorOf(ops.Limits(ctx, st, "")),
			} {
				if err == nil || !isRefusal(err.Error()) {
					b.Errorf("%s: got %v, want the advice to migrate", call, err)
				}
			}
			b.must(sqlTx.Commit()) // the application's transaction is still usable, and has written nothing
		})

		b.migrate()
		b.must(errorOf(st.FireAll(ctx, newEvent))) // the program doesn't need a restart
	})
}

// A library must not end its program, so these log the error and keep trying.
func TestRelaysAndWorkersWaitForTheMigration(t *testing.T) {
	onOlderTables(t, func(b *testBundle) {
		st := b.newUnchecked(b.options.Registry)
		redis, rabbitMQ := services.NewRedisClient(b, services.OwnRedis(b).URL), services.RabbitMQ(b)
		var w *worker.Worker // is set before its first log line
		runs := map[string]func(context.Context, *slog.Logger) error{
			"bridge": func(ctx context.Context, log *slog.Logger) error {
				return bridge.Run(ctx, st, local.New(), bridge.Options{Logger: log})
			},
			"relay": func(ctx context.Context, log *slog.Logger) error {
				r, err := relay.New(relay.Config{Store: st, Backend: local.New(), Lane: "mail", Logger: log})
				if err != nil {
					return err
				}
				return r.Run(ctx)
			},
			"worker": func(ctx context.Context, log *slog.Logger) (err error) {
				w, err = worker.New(worker.Config{Store: st, Backend: local.New(), Logger: log})
				if err != nil {
					return err
				}
				return w.Run(ctx)
			},
			"Asynq's Outbox": func(ctx context.Context, log *slog.Logger) error {
				outbox, err := asynq.NewOutbox(b.newUnchecked(waybill.NewRegistry("shop")), redis, hibiken.Config{}, asynq.OutboxOptions{Logger: log})
				if err != nil {
					return err
				}
				outbox.Handler(hibiken.NewServeMux())
				return outbox.Run(ctx)
			},
			"RabbitMQ's Outbox": func(ctx context.Context, log *slog.Logger) error {
				outbox, err := amqp.NewOutbox(b.newUnchecked(waybill.NewRegistry("shop")), rabbitMQ, amqp.OutboxOptions{Logger: log})
				if err != nil {
					return err
				}
				return outbox.Run(ctx)
			},
		}
		ctx, cancel := context.WithCancel(b.Context())
		delivered := make(chan error, 1)
		var running sync.WaitGroup
		defer running.Wait()
		defer cancel()

		b.expectNoChange(func() {
			logs := map[string]*logtest.Log{}
			for name, run := range runs {
				logger, log := logtest.New()
				logs[name] = log
				running.Go(func() {
					if err := run(ctx, logger); err != nil {
						b.Errorf("%s has ended: %v", name, err)
					}
				})
			}
			for name, log := range logs {
				poll.Until(b, name+" has logged the advice", func() bool { return len(log.Lines(advice)) > 0 })
			}
			message := waybill.Message{DeliveryID: 1, ClaimedBy: "a relay of the last release", ClaimedAt: time.Now()}
			running.Go(func() { delivered <- w.Deliver(ctx, message) }) // the worker keeps it, as during an outage
			for name, log := range logs {
				for _, line := range log.Lines("error=") {
					if !isRefusal(line) {
						b.Errorf("%s has logged another error: %s", name, line)
					}
				}
			}
			for _, name := range []string{"bridge", "Asynq's Outbox", "RabbitMQ's Outbox"} { // these haven't started anything
				b.equal(name+" waits", len(logs[name].Lines("until the tables are migrated")), 1)
				b.equal("errors of "+name, len(logs[name].Lines("error=")), 1)
			}
			b.mu.Lock()
			defer b.mu.Unlock()
			b.equal("runs", b.ran, []string(nil))
		})

		b.migrate()
		b.must(errorOf(st.FireAll(ctx, newEvent)))
		poll.Until(b, "the new event is delivered without a restart", func() bool {
			return b.query("SELECT id FROM new.history WHERE receiver = 'new' AND outcome = 'succeeded'") != nil
		})
		poll.Until(b, "the worker has handled its message", func() bool { return len(delivered) > 0 })
		b.must(<-delivered)
	})
}

var commandsThatNeedTheTables = []string{
	"run", "relay", "worker", "ui --listen 127.0.0.1:0", "fire order --payload {}", "status", "status --json", "status --check",
	"list", "show 1", "errors", "running", "lanes", "processes", "receivers --last-success", "leftovers", "size --live",
	"batches", "batches cancel 1", "incoming", "incoming retry --yes", "schedules", "schedules run report", "subscriptions",
	"unsubscribe pending --yes", "limit pending --rate 1/s", "pause default --reason test", "resume mail", "dismiss unmatched --yes",
	"retry --receiver pending --yes", "cancel --all --yes", "replay --receiver pending --since 2020-01-01 --yes",
	"prune --older-than 1h --yes",
}

func TestCommandsRefuseOlderTables(t *testing.T) {
	program := release.Build(t, release.Checkout, "cmd/bridge")
	onOlderTables(t, func(b *testBundle) {
		file := filepath.Join(b.TempDir(), "receivers.yaml")
		b.must(os.WriteFile(file, []byte("service: shop\nreceivers: [{key: pending, event: order, exec: ['true']}]"), 0o600))
		flags := []string{"--store", b.options.URL, "--receivers", file, "--backend", services.Redis(b)}
		b.expectNoChange(func() {
			for _, line := range commandsThatNeedTheTables {
				ctx, cancel := context.WithTimeout(b.Context(), 2*time.Minute) // in case a process starts after all
				output, err := exec.CommandContext(ctx, program, append(strings.Fields(line), flags...)...).CombinedOutput()
				cancel()
				if text := string(output); err == nil || !isRefusal(text) || strings.Count(text, "\n") != 1 {
					b.Errorf("bridge %s: want one line with the advice to migrate, got %v: %s", line, err, text)
				}
			}
			if text := string(b.command(nil, program, append(flags, "migrate", "--status")...)); !isRefusal(text) {
				b.Errorf("bridge migrate --status: %s", text)
			}
		})
	})
}

// retriedOnly drops the number of handled failures from the results of ops.Retry.
func retriedOnly(n, _ int, err error) (int, error) { return n, err }
