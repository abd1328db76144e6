//go:build system || soak

package queues_test

import (
	"context"
	"database/sql"
	"errors"
	"regexp"
	"strings"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/soak"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
)

// The servers measure how long a session has been idle, so this test has to wait.
func TestStatusNamesAnIdleTransactionThatBlocksFire(t *testing.T) {
	t.Parallel()
	for name, open := range map[string]func(testing.TB, ...stores.Options) *stores.Database{"postgres": stores.Postgres, "mysql": stores.MySQL} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.WallClock(t)
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			noError := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			db, reg := open(t, stores.Options{Conns: 20, Namespace: "shop"}), waybill.NewRegistry("shop")
			run := func(context.Context, *waybill.Delivery) error { return nil }
			reg.Add(waybill.Receiver{Key: "mail", Event: "placed", Run: run})
			reg.Add(waybill.Receiver{Key: "ledger", Event: "posted", Run: run, Options: waybill.Options{Flow: &waybill.Flow{
				Ordered: true, Key: func(*waybill.Registry, *waybill.Event) (string, error) { return "ann", nil },
			}}})
			st, redis := db.Open(reg), must(hibiken.ParseRedisURI(services.Redis(t)))
			queue := services.Unique(t)
			outbox := must(asynq.NewOutbox(st, redis, hibiken.Config{Queues: map[string]int{queue: 1}}))
			defer outbox.Close()
			inspector := must(asynq.NewInspector(st, redis))
			defer inspector.Close()

			type call func(*sql.Tx) error
			event := func(name, key string) waybill.Envelope {
				return waybill.Envelope{Event: waybill.Event{Name: name, Payload: []byte("{}")}, DedupeKey: key}
			}
			fire := func(event any) call {
				return func(tx *sql.Tx) error { _, err := st.Fire(ctx, waybill.FromSQL(tx), event); return err }
			}
			fireAll := func(events ...any) call {
				return func(*sql.Tx) error { _, err := st.FireAll(ctx, events...); return err }
			}
			enqueue := func(kind string, option hibiken.Option) call {
				return func(tx *sql.Tx) error {
					_, err := outbox.Enqueue(ctx, waybill.FromSQL(tx), hibiken.NewTask(kind, nil), hibiken.Queue(queue), option)
					return err
				}
			}
			expired, deleted := enqueue("expired", hibiken.Unique(time.Second)), enqueue("deleted", hibiken.TaskID("deleted"))
			_, tx := db.Begin(st)
			noError(expired(tx))
			noError(deleted(tx))
			noError(tx.Commit())
			_, tx = db.Begin(st)
			poll.Until(t, "the key has expired", func() bool { return enqueue("expired", hibiken.Unique(time.Hour))(tx) == nil })

			type blockade struct {
				name        string
				idle, waits call
			}
			blockades := []blockade{
				{"an ordered key", fire(event("posted", "")), fireAll(event("posted", ""))},
				{"an expired Unique", func(*sql.Tx) error { return nil }, expired}, // the transaction above is idle
				{"a dedupe key", fire(event("placed", "1")), fire(event("placed", "1"))},
				{"no receiver", fire(event("viewed", "2")), fire(event("viewed", "2"))},
				{"several events", fire(event("placed", "3")), fireAll(event("placed", "3"), event("placed", "4"))},
				{"a TaskID", enqueue("a", hibiken.TaskID("5")), enqueue("a", hibiken.TaskID("5"))},
				{"a deleted task", func(tx *sql.Tx) error {
					return inspector.DeleteTaskTx(ctx, waybill.FromSQL(tx), queue, "deleted")
				}, func(tx *sql.Tx) error {
					if err := deleted(tx); !errors.Is(err, hibiken.ErrTaskIDConflict) { // ending the session keeps the task
						return err
					}
					return nil
				}},
				{"an error after a savepoint", func(tx *sql.Tx) error {
					defer tx.Exec(`SELECT no_such_column`)
					defer tx.Exec(`SAVEPOINT later`)
					return fire(event("placed", "6"))(tx)
				}, fire(event("placed", "6"))},
			}
			for _, b := range blockades {
				_, tx := db.Begin(st)
				noError(b.idle(tx))
			}
			// One of these waits for the other, but for the application's own row.
			db.Exec(`CREATE TABLE idle_stock (id int PRIMARY KEY)`)
			for range 2 {
				_, tx := db.Begin(st)
				noError(fire(event("placed", ""))(tx))
				go tx.ExecContext(ctx, `INSERT INTO idle_stock VALUES (1)`)
			}
			if name == "mysql" { // this locks the gap after the last event, so it has a database of its own
				db := open(t, stores.Options{Conns: 4})
				st := db.Open(reg)
				_, tx := db.Begin(st)
				must(tx.Exec(`SELECT id FROM waybill_event FOR UPDATE`))
				defer func() {
					stop()
					endBlockade(t, db, st, "a gap lock", func() error { _, err := st.FireAll(t.Context(), event("placed", "")); return err })
				}()
			}
			awaitIdle(t, st, "nobody waits", false)
			time.Sleep(15 * time.Second)
			if soak.Full && name == "postgres" { // after a minute, nobody has to be waiting
				time.Sleep(45 * time.Second)
				awaitIdle(t, st, "a minute has passed", true)
			}
			for _, b := range blockades {
				_, tx := db.Begin(st)
				endBlockade(t, db, st, b.name, func() error { defer tx.Rollback(); return b.waits(tx) })
			}
		})
	}
}

// endBlockade starts a call that waits, and expects the status's advice to end that wait.
func endBlockade(t *testing.T, db *stores.Database, st stores.Store, name string, waits func() error) {
	ended := make(chan error, 1)
	go func() { ended <- waits() }()
	db.Exec(regexp.MustCompile(`KILL \d+|SELECT pg_terminate_backend\(\d+\)`).FindString(awaitIdle(t, st, name, true)))
	if err := <-ended; err != nil {
		t.Errorf("%s: after the remedy: %v", name, err)
	}
	awaitIdle(t, st, name+", after the remedy", false)
}

func awaitIdle(t *testing.T, st stores.Store, when string, want bool) (fix string) {
	poll.Until(t, "the status is right about the idle transaction: "+when, func() bool {
		time.Sleep(200 * time.Millisecond) // InnoDB only refreshes its list of transactions after a pause
		for _, p := range must(ops.Status(t.Context(), st, nil)).Problems {
			if p.Kind == "old_transaction" && strings.Contains(p.Text, "blocks every Fire") {
				fix = p.Fix
				return want
			}
		}
		return !want
	})
	return fix
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
