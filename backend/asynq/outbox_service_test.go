package asynq_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/batch"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// company has several services with one database, which all have a queue of the same name.
type company struct {
	*testing.T
	db    *stores.Database
	queue string
	runs  diary
	seen  []string
}

func inCompany(t *testing.T, test func(*company)) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		test(&company{T: t, db: db, queue: uniqueQueue(t)})
	}, stores.Options{Shared: true, Conns: 8})
}

// member is one program.
type member struct {
	*outboxBundle
	st store.Store
}

// program names a service for the queue, unless servedBy is empty.
func (c *company) program(service, servedBy string) member {
	return c.programOn(c.db.Open(waybill.NewRegistry(service)), servedBy)
}

func (c *company) programOn(st store.Store, servedBy string) member {
	b := setupWithoutStore(c.T, services.Redis(c.T))
	b.queue, b.config.Queues, b.config.TaskCheckInterval = c.queue, map[string]int{c.queue: 1}, time.Second/4
	b.config.DelayedTaskCheckInterval = time.Minute
	b.handler = hibiken.HandlerFunc(func(_ context.Context, task *hibiken.Task) error {
		c.runs.add("%s:%s", st.Info().Registry.Service(), task.Type())
		return nil
	})
	options := asynq.OutboxOptions{Logger: slog.New(slog.DiscardHandler)}
	if servedBy != "" {
		options.ServedBy, b.config.Queues = map[string]string{c.queue: servedBy}, nil
	}
	outbox, err := asynq.NewOutbox(st, connection{b.redis}, b.config, options)
	b.must(err)
	b.Cleanup(func() { outbox.Close() })
	outbox.AwaitRedis()
	b.outbox = outbox
	return member{b, st}
}

func (c *company) server(service string) (stop func()) {
	stop = c.program(service, "").start()
	time.Sleep(time.Second)
	return stop
}

func (m member) add(name string, opts ...hibiken.Option) {
	m.Helper()
	m.enqueue(hibiken.NewTask(name, nil), opts...)
}

// wantRuns compares the runs since the last call.
func (c *company) wantRuns(want ...string) {
	c.Helper()
	time.Sleep(12 * time.Second)
	all := c.runs.read()
	got := slices.Clone(all)
	for _, run := range c.seen {
		i := slices.Index(got, run)
		got = slices.Delete(got, i, i+1)
	}
	if c.seen = slices.Clone(all); !slices.Equal(got, want) {
		c.Fatalf("the runs are %q, want %q", got, want)
	}
}

// wantProblem takes parts of the only problem's text, or nothing if there must be none.
func (c *company) wantProblem(parts ...string) {
	c.Helper()
	report, err := ops.Status(c.Context(), c.db.Open(waybill.NewRegistry("")), nil)
	if err != nil || len(report.Problems) != min(len(parts), 1) {
		c.Fatalf("the problems are %+v, want %q: %v", report.Problems, parts, err)
	}
	for _, part := range parts {
		if got := fmt.Sprintf("%+v", report.Problems[0]); !strings.Contains(got, part) {
			c.Fatalf("%s lacks %s", got, part)
		}
	}
}

func (c *company) handOver(request ops.HandOverRequest) {
	c.Helper()
	request.Queue = c.queue
	if _, err := ops.HandOver(c.Context(), c.db.Open(waybill.NewRegistry("")), request, ops.Action{}); err != nil {
		c.Fatal(err)
	}
}

func (c *company) line() string {
	return fmt.Sprintf(`ServedBy: map[string]string{%q: "shop"}`, c.queue)
}

func TestATaskStaysInItsServiceWhoeverStartsFirst(t *testing.T) {
	for _, first := range []string{"the task", "the other server"} {
		t.Run(first, func(t *testing.T) {
			inCompany(t, func(c *company) {
				if first == "the other server" {
					c.server("shop")()
				}
				c.program("billing", "").add("invoice", hibiken.TaskID("7"))
				stop := c.server("shop")
				c.program("shop", "").add("receipt", hibiken.TaskID("7"))
				c.wantRuns("shop:receipt")
				c.wantProblem("name_taken", "1 task is waiting", c.line())

				stop()
				c.server("billing")
				c.handOver(ops.HandOverRequest{To: "billing"})
				c.wantRuns("billing:invoice")
				c.wantProblem()
			})
		})
	}
}

func TestWaitingTasksRunOnceTheProgramNamesTheirService(t *testing.T) {
	inCompany(t, func(c *company) {
		stop := c.server("shop")
		c.program("billing", "").add("early")
		c.wantProblem(c.line())
		c.program("billing", "shopp").outbox.Close()
		c.wantRuns()

		api := c.program("billing", "shop")
		c.wantRuns("shop:early")
		c.wantProblem()

		c.program("billing", "").add("straggler") // a replica that is still waiting for its deploy
		c.program("crm", "").add("unrelated")
		stop()
		api.add("late")
		c.server("shop")
		c.wantRuns("shop:late", "shop:straggler")
		c.wantProblem("the tasks of crm", "1 task is waiting")
	})
}

func TestWaitingTasksRunWithTheGrantsForFiring(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := &company{T: t, db: stores.Postgres(t, stores.Options{Shared: true, Conns: 8}), queue: uniqueQueue(t)}
		c.server("shop")
		role, _ := services.PostgresRole(t, c.db.URL())
		for _, rights := range []string{
			"USAGE ON SCHEMA waybill", "SELECT ON waybill.event, waybill.version, waybill.subscription, waybill.declaration",
			"INSERT ON waybill.event, waybill.delivery", "USAGE ON SEQUENCE waybill.event_id_seq",
		} {
			c.db.Exec("GRANT " + rights + " TO " + role)
		}
		config := c.db.Pool.Config()
		config.ConnConfig.RuntimeParams["role"] = role
		c.db.Connect(config)
		c.program("billing", "").add("early")
		api := c.program("billing", "shop")
		c.wantRuns()
		api.add("next")
		c.wantRuns("shop:early", "shop:next")
	})
}

func TestAnAPICanNameAServiceThatHasNeverRun(t *testing.T) {
	inCompany(t, func(c *company) {
		c.program("billing", "").add("before the line")
		c.program("billing", "shop")
		c.program("crm", "shop").add("named")
		c.program("shop", "").add("own")
		c.server("shop")
		c.wantRuns("shop:before the line", "shop:named", "shop:own")
		c.wantProblem()
	})
}

func TestTasksForAMistypedServiceWaitForTheCommand(t *testing.T) {
	inCompany(t, func(c *company) {
		c.server("shop")
		c.program("billing", "shopp").add("receipt")
		c.wantRuns()
		c.wantProblem("the tasks of shopp", "--from shopp")
		c.handOver(ops.HandOverRequest{From: "shopp", As: c.queue})
		c.wantRuns("shop:receipt")
	})
}

func TestAServiceThatServesTheQueueKeepsItsTasks(t *testing.T) {
	inCompany(t, func(c *company) {
		c.server("billing")()
		c.server("shop")()
		c.handOver(ops.HandOverRequest{To: "shop"})
		c.server("billing")()
		c.server("shop")
		c.program("billing", "").add("own")
		c.program("billing", "shop").add("named")
		c.wantRuns("shop:named")
	})
}

func TestUnfinishedTasksMoveWithTheirQueue(t *testing.T) {
	inCompany(t, func(c *company) {
		c.program("shop", "").add("tomorrow", hibiken.ProcessIn(30*time.Second))
		stop := c.server("shop")
		c.server("billing")()
		c.handOver(ops.HandOverRequest{To: "billing"})
		time.Sleep(20 * time.Second)
		stop()
		c.server("billing")
		c.wantRuns("billing:tomorrow")
	})
}

func TestSchedulesAndBatchesNameTheServiceToo(t *testing.T) {
	for _, servedBy := range []string{"", "shop"} {
		t.Run("served by "+servedBy, func(t *testing.T) {
			inCompany(t, func(c *company) {
				c.server("shop")
				billing, inQueue := c.program("billing", servedBy), hibiken.Queue(c.queue)
				billing.must(billing.outbox.Every("cleanup", "@every 1h", hibiken.NewTask("cleanup", nil), inQueue))
				billing.must(billing.st.Transaction(c.Context(), "", func(ctx context.Context, tx any, _ store.Store) error {
					then, err := billing.outbox.Event(hibiken.NewTask("publish", nil), inQueue)
					billing.must(err)
					_, err = batch.Start(ctx, billing.st, port.TxOf(tx), then, nil)
					periodic := billing.st.Info().Registry.Schedules()[0].Event(time.Now()).(interface {
						Fire(context.Context, waybill.Tx) error
					})
					return errors.Join(err, periodic.Fire(ctx, port.TxOf(tx)))
				}))
				if servedBy == "" {
					c.wantRuns()
					c.wantProblem("2 tasks are waiting")
					c.program("billing", "shop")
				}
				c.wantRuns("shop:cleanup", "shop:publish")
			})
		})
	}
}

// Release 0.15.0 writes another service's tasks for the queue itself, and so does a transaction that began before the
// queue had an owner.
func TestStoredTasksOfOtherServices(t *testing.T) {
	inCompany(t, func(c *company) {
		shop := c.program("shop", "")
		shop.add("without a service")
		c.db.Exec(`UPDATE #event SET service = NULL`)
		shop.add("in an open transaction", hibiken.ProcessIn(5*time.Second))
		c.server("shop")
		shop.add("from the last release", hibiken.ProcessIn(5*time.Second))
		c.db.Exec(`UPDATE #event SET service = 'billing' WHERE service = 'shop'`)
		c.wantRuns("shop:from the last release", "shop:without a service")
		c.wantProblem("1 task is waiting")
		c.program("billing", "shop")
		c.wantRuns("shop:in an open transaction")
	})
}

func TestTheInspectorLeavesAnotherServicesTasksAlone(t *testing.T) {
	inCompany(t, func(c *company) {
		c.server("shop")
		c.program("shop", "").add("reminder", hibiken.TaskID("7"), hibiken.ProcessIn(time.Hour))
		inspect := func(st store.Store) *asynq.Inspector {
			inspector, err := asynq.NewInspector(st, connection{connect(c.T, services.Redis(c.T))})
			if err != nil {
				c.Fatal(err)
			}
			return inspector
		}
		billing := inspect(c.program("billing", "").st)
		_, all := billing.DeleteAllScheduledTasks(c.queue)
		for _, err := range []error{all, billing.DeleteTask(c.queue, "7"), billing.DeleteQueue(c.queue, true)} {
			if !strings.Contains(fmt.Sprint(err), c.line()) {
				c.Errorf("got %v", err)
			}
		}
		if _, err := inspect(c.db.Open(waybill.NewRegistry("admin"))).GetTaskInfo(c.queue, "7"); err != nil {
			c.Error(err)
		}
		if err := inspect(c.program("billing", "shop").st).DeleteTask(c.queue, "7"); err != nil {
			c.Error(err)
		}
	})
}

func TestServedByIsChecked(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupOutbox(t)
		for _, servedBy := range []map[string]string{{"mail": ""}, {"mail": "The Shop"}, {" ": "shop"}} {
			_, err := asynq.NewOutbox(b.store, connection{b.redis}, b.config, asynq.OutboxOptions{ServedBy: servedBy})
			if !strings.Contains(fmt.Sprint(err), "ServedBy") {
				t.Errorf("%q: got %v", servedBy, err)
			}
		}
	})
}
