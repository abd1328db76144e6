//go:build system || soak

package ops_test

import (
	"context"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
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
			db, reg := open(t, stores.Options{Conns: 12, Namespace: "shop"}), waybill.NewRegistry()
			reg.Add(waybill.Receiver{
				Key: "ledger", Event: "posted", Run: func(context.Context, *waybill.Delivery) error { return nil },
				Options: waybill.Options{Flow: &waybill.Flow{
					Ordered: true, Key: func(*waybill.Registry, *waybill.Event) (string, error) { return "ann", nil },
				}},
			})
			st := db.Open(reg)
			await := func(want bool) (fix string) {
				poll.Until(t, "the status is right about the idle transaction", func() bool {
					time.Sleep(200 * time.Millisecond) // InnoDB only refreshes its list of transactions after a pause
					report, err := ops.Status(t.Context(), st, nil)
					if err != nil {
						t.Fatal(err)
					}
					for _, p := range report.Problems {
						if p.Kind == "old_transaction" && strings.Contains(p.Text, "blocks every Fire") {
							fix = p.Fix
							return want
						}
					}
					return !want
				})
				return fix
			}
			harmless := waybill.Event{Name: "viewed", Payload: []byte("{}")}
			blocking := []any{waybill.Event{Name: "posted", Payload: []byte("{}")}, waybill.Envelope{Event: harmless, DedupeKey: "7"}}
			for _, event := range blocking {
				_, tx := db.Begin(st)
				if _, err := st.Fire(t.Context(), waybill.FromSQL(tx), event); err != nil {
					t.Fatal(err)
				}
			}
			// One of these waits for the other, but for the application's own row.
			db.Exec(`CREATE TABLE idle_stock (id int PRIMARY KEY)`)
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			for range 2 {
				_, tx := db.Begin(st)
				if _, err := st.Fire(ctx, waybill.FromSQL(tx), harmless); err != nil {
					t.Fatal(err)
				}
				go tx.ExecContext(ctx, `INSERT INTO idle_stock VALUES (1)`)
			}
			await(false)
			time.Sleep(15 * time.Second)
			if soak.Full && name == "postgres" { // after a minute, nobody has to be waiting
				time.Sleep(45 * time.Second)
				await(true)
			}
			for _, event := range blocking {
				fired := make(chan error, 1)
				go func() {
					_, err := st.FireAll(t.Context(), event)
					fired <- err
				}()
				db.Exec(regexp.MustCompile(`KILL \d+|SELECT pg_terminate_backend\(\d+\)`).FindString(await(true)))
				if err := <-fired; err != nil {
					t.Errorf("fire %v after the remedy: %v", event, err)
				}
				await(false)
			}
		})
	}
}
