//go:build system || soak

package docs_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/sqlite"
	"github.com/waybill-go/waybill/worker"
)

type run = func(context.Context, *waybill.Delivery) error

func deliver(ctx context.Context, st store.Store, refund run, report func(id int64, cause string)) error {
	return bridge.Run(ctx, st, local.New(), bridge.Options{
		Middleware: []worker.Middleware{onFailure("parcel.ship", refund)},
		WorkerHooks: worker.Hooks{Acked: func(d *waybill.Delivery, ack store.Ack) {
			if ack.Status == waybill.Failed {
				report(d.ID, ack.Error)
			}
		}},
	})
}

func onFailure(receiver string, act run) worker.Middleware {
	return func(next run) run {
		return func(ctx context.Context, d *waybill.Delivery) error {
			err := next(ctx, d)
			last := waybill.IsPermanent(err) || (err != nil && d.Attempt >= d.MaxAttempts)
			if !last || d.Receiver != receiver || errors.Is(context.Cause(ctx), waybill.ErrStopping) {
				return err
			}
			if err := act(context.WithoutCancel(ctx), d); err != nil {
				return errors.Join(err, waybill.Defer(time.Minute)) // the receiver runs again
			}
			return waybill.Permanent(err) // even if it was Defer
		}
	}
}

func TestActOnFailure(t *testing.T) {
	t.Parallel()
	checkExample(t, "failure_system_test.go", "receivers.md", "## When a delivery fails for good")
	type result struct {
		Status                 waybill.Status
		Runs, Refunds, Reports int
	}
	broken := errors.New("broken")
	returns := func(err error) func(context.Context, int) error {
		return func(context.Context, int) error { return err }
	}
	atLast := func(last func(context.Context) error) func(context.Context, int) error {
		return func(ctx context.Context, attempt int) error {
			if attempt < 2 {
				return broken
			}
			return last(ctx)
		}
	}
	hang := func(ctx context.Context) error {
		<-ctx.Done()
		return ctx.Err()
	}
	for name, c := range map[string]struct {
		run           func(ctx context.Context, attempt int) error
		other         bool // the receiver has no refund
		timeout       time.Duration
		failedRefunds int
		want          result
	}{
		"success at last": {run: atLast(func(context.Context) error { return nil }), want: result{waybill.Succeeded, 2, 0, 0}},
		"last attempt":    {run: returns(broken), want: result{waybill.Failed, 2, 1, 1}},
		"permanent":       {run: returns(waybill.Permanent(broken)), want: result{waybill.Failed, 1, 1, 1}},
		"panic":           {run: func(context.Context, int) error { panic(broken) }, want: result{waybill.Failed, 2, 1, 1}},
		"timeout":         {run: atLast(hang), timeout: time.Second, want: result{waybill.Failed, 2, 1, 1}},
		"stop":            {run: atLast(hang), want: result{waybill.Pending, 2, 0, 0}},
		"deferral":        {run: atLast(func(context.Context) error { return waybill.Defer(time.Second) }), want: result{waybill.Failed, 2, 1, 1}},
		"refund fails":    {run: returns(broken), failedRefunds: 1, want: result{waybill.Failed, 3, 2, 1}},
		"other receiver":  {run: returns(broken), other: true, want: result{waybill.Failed, 2, 0, 1}},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				b := &consumerBundle{T: t}
				var mu sync.Mutex
				var got result
				count := func(n *int) int {
					mu.Lock()
					defer mu.Unlock()
					*n++
					return *n
				}
				key := "parcel.ship"
				if c.other {
					key = "mail.receipt"
				}
				reg := waybill.NewRegistry()
				waybill.Declare[OrderPlaced](reg, "order.placed")
				waybill.On(reg, key, func(ctx context.Context, _ OrderPlaced) error {
					count(&got.Runs)
					return c.run(ctx, waybill.DeliveryFrom(ctx).Attempt)
				}, waybill.Options{MaxAttempts: 2, Timeout: c.timeout})
				st, err := sqlite.Open(t.Context(), filepath.Join(t.TempDir(), "shop.db"), reg)
				b.must(err)
				defer st.Close()
				_, err = st.FireNow(t.Context(), OrderPlaced{ID: 7})
				b.must(err)

				refund := func(ctx context.Context, _ *waybill.Delivery) error {
					if count(&got.Refunds) <= c.failedRefunds {
						return broken
					}
					return ctx.Err()
				}
				ctx, stop := context.WithTimeout(t.Context(), 2*time.Minute)
				defer stop()
				b.must(deliver(ctx, st, refund, func(int64, string) { count(&got.Reports) }))

				rows, err := st.Deliveries(t.Context(), store.Filter{})
				b.must(err)
				got.Status = rows[0].Status
				if diff := cmp.Diff(c.want, got); diff != "" {
					t.Errorf("(-want +got):\n%s", diff)
				}
			})
		})
	}
}

func TestActOnFailureWithoutGo(t *testing.T) {
	t.Parallel()
	script := regexp.MustCompile("(?ms)^```sh\n(.*?)^```$").FindStringSubmatch(pages(t)["receivers.md"])[1]
	s := newShell(t, "sqlite:shop.db", "local:", `
receivers:
  - {key: parcel.ship, event: order.placed, exec: ["false"], max_attempts: 1}
  - {key: mail.receipt, event: order.placed, exec: ["true"]}
`)
	openTicket := func(body string) {
		s.must(os.WriteFile(filepath.Join(s.dir, "open-ticket"), []byte("#!/bin/sh\n"+body+"\n"), 0o700))
	}
	s.run(`bridge migrate
		bridge fire order.placed --payload '{"email": "ada@example.com"}'
		bridge fire order.placed --payload '{"email": "bob@example.com"}'
		bridge relay --once`)

	openTicket("exit 1") // the deliveries must stay failed
	s.run(script + "true")
	openTicket("cat >>tickets; echo ticket >>tickets")
	s.run(script + script) // the second run finds nothing

	tickets := textOf(t, filepath.Join(s.dir, "tickets"))
	if n := strings.Count(tickets, "ticket\n"); n != 2 {
		t.Errorf("%d tickets, want 2", n)
	}
	for _, want := range []string{"ada@example.com", "bob@example.com", "parcel.ship", "exit status 1"} {
		if !strings.Contains(tickets, want) {
			t.Errorf("the tickets lack %q:\n%s", want, tickets)
		}
	}
}
