package postgres

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
)

func TestOnlyAClaimCommitsWithoutWaitingForTheDisk(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		p := newPlanTables(t, services.Postgres(t)) // with one connection
		p.fillDue([]string{planLane[0], stored.RabbitMQOutbox}, 10, 1)
		p.run(`
SET synchronous_commit = on;
CREATE TABLE public.commits (setting text);
CREATE FUNCTION public.record_write() RETURNS trigger LANGUAGE plpgsql AS
    $$ BEGIN INSERT INTO public.commits VALUES (current_setting('synchronous_commit')); RETURN NULL; END $$;
CREATE CONSTRAINT TRIGGER record_write AFTER UPDATE OR DELETE ON waybill.delivery
       INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION public.record_write()`)
		committed := func(step, want string, err error) {
			t.Helper()
			var got string
			if err == nil {
				err = p.pool.QueryRow(t.Context(), `DELETE FROM public.commits RETURNING setting`).Scan(&got)
			}
			if got != want {
				t.Fatalf("%s had synchronous_commit %q, want %s: %v", step, got, want, err)
			}
		}
		s := newPlanStore(t, p.pool, planLane...)
		for _, receivers := range []int{1, 3, 20} {
			messages := claimIn(t, s, 1, planLane[:receivers]...)
			committed("a claim", "off", nil)
			taken, err := s.Take(t.Context(), waybill.TakeRequest{Worker: "worker", Messages: messages})
			committed("a take", "on", err)
			_, err = s.Ack(t.Context(), []store.Ack{{Message: taken[0].Claim(), Status: waybill.Succeeded}})
			committed("an ack", "on", err)
		}
		claimIn(t, s, 1, stored.RabbitMQOutbox)
		committed("an ordered claim", "on", nil)
		committed("a transaction with a claim", "on",
			s.Transaction(t.Context(), "", func(_ context.Context, _ any, in store.Store) error {
				claimIn(t, in, 1, planLane[0])
				return nil
			}))
	})
}

func TestOrderOfCommitsInAnotherNamespace(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ctx, pool, reg := t.Context(), setup(t, 2).pool, waybill.NewRegistry("shop")
		reg.Add(waybill.Receiver{Key: stored.RabbitMQOutbox, Event: "e",
			Run: func(context.Context, *waybill.Delivery) error { return nil }})
		s, err := New(pool, reg, Options{Namespace: "shop"})
		if err == nil {
			_, err = s.Migrate(ctx)
		}
		if err != nil {
			t.Fatal(err)
		}
		err = pgx.BeginFunc(ctx, pool, func(early pgx.Tx) error {
			event := waybill.Event{Name: "e", Payload: []byte(`{}`)}
			_, first := s.FireNow(ctx, event)
			_, second := s.Fire(ctx, early, event)
			return errors.Join(first, second)
		})
		rows, claimErr := s.Claim(ctx, store.ClaimRequest{Relay: "r", Receivers: []string{stored.RabbitMQOutbox}, Limit: 2,
			Lease: time.Minute})
		if len(rows) != 2 || rows[0].DeliveryID > rows[1].DeliveryID {
			t.Errorf("claimed %+v: %v", rows, errors.Join(err, claimErr))
		}
	})
}
