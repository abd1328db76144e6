//go:build system || soak

package manual_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/declare"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/waybilltest"
	"github.com/waybill-go/waybill/waybilltest/asynqtest"
)

type AccountEvent interface{ Account() string }

type Deposited struct{ To string }
type Withdrawn struct{ From string }

func (e Deposited) Account() string { return e.To }
func (e Withdrawn) Account() string { return e.From }

func declareLedger(reg *waybill.Registry, post func(context.Context, AccountEvent) error) {
	waybill.Declare[Deposited](reg, "account.deposited")
	waybill.Declare[Withdrawn](reg, "account.withdrawn")
	waybill.On(reg, "ledger.post", post, waybill.Options{Flow: &waybill.Flow{
		Key:     waybill.KeyOf(AccountEvent.Account),
		Ordered: true,
	}})
}

func declareSync(reg *waybill.Registry, sync func(context.Context, OrderPlaced) error) {
	waybill.On(reg, "crm.sync", sync, waybill.Options{Flow: &waybill.Flow{
		Key:    waybill.KeyOf(func(order OrderPlaced) string { return fmt.Sprint(order.ID) }),
		Limit:  waybill.Limit{Concurrency: 20, Rate: 90, Burst: 5},
		PerKey: waybill.Limit{Rate: 5, Per: time.Minute, Burst: 2},
	}})
}

func newOutbox(st store.Store, redis hibiken.RedisConnOpt) (*waybillasynq.Outbox, error) {
	config := hibiken.Config{Queues: map[string]int{"users": 1, "calls": 1}}
	return waybillasynq.NewOutbox(st, redis, config, waybillasynq.OutboxOptions{Flows: &waybillasynq.Flows{
		"users": {Ordered: true},                   // the tasks of each user, one after the other
		"calls": {PerKey: waybill.Limit{Rate: 10}}, // ten tasks of each type in a second
	}})
}

func enqueueFor(ctx context.Context, tasks waybillasynq.Client, user string, task *hibiken.Task) error {
	_, err := tasks.EnqueueContext(ctx, task, hibiken.Queue("users"), waybillasynq.Key(user))
	return err
}

// runs records what ran. The first run fails.
type runs []string

func (r *runs) add(run string) error {
	if *r = append(*r, run); len(*r) == 1 {
		return errors.New("busy")
	}
	return nil
}

// deliver runs what is due now, and then what is due in an hour.
func (r *runs) deliver(t *testing.T, st store.Store, want string) {
	t.Helper()
	waybilltest.Deliver(t, st)
	*r = append(*r, "later")
	waybilltest.Advance(t, st, time.Hour)
	waybilltest.Deliver(t, st)
	if got := strings.Join(*r, " "); got != want {
		t.Errorf("ran %s, want %s", got, want)
	}
}

func TestExampleOfOrder(t *testing.T) {
	t.Parallel()
	checkExample(t, "flow_system_test.go", "order.md", "")
	var ran runs
	reg := waybill.NewRegistry("shop")
	declareLedger(reg, func(_ context.Context, event AccountEvent) error { return ran.add(fmt.Sprintf("%+v", event)) })
	st := waybilltest.SQLite(t, reg)
	if _, err := st.FireAll(t.Context(), Deposited{"ada"}, Withdrawn{"ada"}); err != nil {
		t.Fatal(err)
	}
	ran.deliver(t, st, "{To:ada} later {To:ada} {From:ada}")
}

func TestExampleOfLimits(t *testing.T) {
	t.Parallel()
	const page = "concurrency-and-rates.md"
	checkExample(t, "flow_system_test.go", page, "## A limit for each customer")
	var ran runs
	reg := waybill.NewRegistry("shop")
	waybill.Declare[OrderPlaced](reg, "order.placed")
	declareSync(reg, func(_ context.Context, order OrderPlaced) error { return ran.add(order.Email) })
	st, order := waybilltest.SQLite(t, reg), OrderPlaced{ID: 7, Email: "ada"}
	if _, err := st.FireAll(t.Context(), order, order, order, order, order); err != nil {
		t.Fatal(err)
	}
	ran.deliver(t, st, "ada ada later ada ada")

	file, fromFile := filepath.Join(t.TempDir(), "receivers.yaml"), waybill.NewRegistry("shop")
	err := os.WriteFile(file, []byte(yamlBlock.FindStringSubmatch(pages(t)[page])[1]), 0o600)
	if err := errors.Join(err, declare.Load(fromFile, file)); err != nil {
		t.Fatal(err)
	}
	if got, want := flow.Declared(fromFile.Receiver("crm.sync")), flow.Declared(reg.Receiver("crm.sync")); got != want {
		t.Errorf("the file declares %+v, and the code %+v", got, want)
	}
}

func TestExampleOfOrderedTasks(t *testing.T) {
	t.Parallel()
	checkExample(t, "flow_system_test.go", "order.md", "## Order and limits for Asynq tasks")
	var ran runs
	st := waybilltest.SQLite(t, waybill.NewRegistry("shop"))
	outbox, err := newOutbox(st, asynqtest.Redis(t))
	if err != nil {
		t.Fatal(err)
	}
	asynqtest.Serve(t, outbox, hibiken.HandlerFunc(func(_ context.Context, task *hibiken.Task) error { return ran.add(task.Type()) }))
	for _, kind := range []string{"create", "delete"} {
		if err := enqueueFor(t.Context(), outbox.TxOptional(), "ada", hibiken.NewTask(kind, nil)); err != nil {
			t.Fatal(err)
		}
	}
	ran.deliver(t, st, "create later create delete")
}
