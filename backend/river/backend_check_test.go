package river_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill/backend/backendtest"
	"github.com/waybill-go/waybill/internal/storage/ready"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
)

func TestCheckNeedsWrites(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		err := open(t, connect(t, setup(t).url+"&default_transaction_read_only=on")).Check(t.Context(), queue)
		if err == nil || !strings.Contains(err.Error(), "accepts no writes") {
			t.Errorf("check: %v", err)
		}
	})
}

func TestAdviceForRowSecurityLeadsToADelivery(t *testing.T) {
	t.Parallel()
	for _, tables := range [][]string{{"river_job"}, {"river_job", "river_queue"}} {
		bubble.Run(t, strings.Join(tables, " "), func(t *testing.T) {
			url := setup(t).url
			name, roleURL := services.PostgresRole(t, url)
			services.PostgresExec(t, url, strings.ReplaceAll(`GRANT USAGE ON SCHEMA public TO ROLE;
				GRANT SELECT, INSERT, UPDATE, DELETE ON public.river_job, public.river_queue TO ROLE;
				GRANT USAGE ON SEQUENCE public.river_job_id_seq TO ROLE`, "ROLE", name))
			for _, table := range tables {
				services.PostgresExec(t, url, "ALTER TABLE "+table+" ENABLE ROW LEVEL SECURITY")
			}
			b := open(t, connect(t, roleURL))
			process := ready.As(t.Context(), ready.Relay|ready.Worker)
			err := b.Check(process, queue)
			for _, table := range tables {
				if err == nil || !strings.Contains(err.Error(), "table "+table+" has no policy for role "+name) {
					t.Fatalf("check: %v", err)
				}
			}
			_, remedy, _ := strings.Cut(err.Error(), "run as the owner: ")
			services.PostgresExec(t, url, remedy)
			if err := b.Check(process, queue); err != nil {
				t.Errorf("after %s: %v", remedy, err)
			}
			var calls atomic.Int64
			backendtest.Consume(t, b, queue, 10, count(&calls))
			if err := b.Enqueue(t.Context(), queue, messages(1, 100)); err != nil {
				t.Fatal(err)
			}
			poll.Until(t, "all messages arrive", func() bool { return calls.Load() == 100 })
		})
	}
}

func TestRefusalNamesTheGrantsForMaintenanceToo(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		url := setup(t).url
		name, roleURL := services.PostgresRole(t, url)
		services.PostgresExec(t, url, `GRANT USAGE ON SCHEMA public TO `+name)
		b := open(t, connect(t, roleURL))
		missing, _ := errors.AsType[ready.Missing](b.Check(ready.As(t.Context(), ready.Worker), queue))
		services.PostgresExec(t, url, strings.Join(missing, " "))
		services.PostgresExec(t, roleURL, `DELETE FROM river_job WHERE id = 0;
			INSERT INTO river_queue (name, updated_at) VALUES ('a', now()) ON CONFLICT (name) DO UPDATE SET updated_at = now()`)
	})
}

func TestCheckNamesTheGrantForAFetch(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		url := setup(t).url
		name, roleURL := services.PostgresRole(t, url)
		services.PostgresExec(t, url, strings.ReplaceAll(`GRANT USAGE ON SCHEMA public TO ROLE;
			GRANT SELECT, INSERT, UPDATE ON public.river_job, public.river_queue TO ROLE`, "ROLE", name))
		err := open(t, connect(t, roleURL)).Check(ready.As(t.Context(), ready.Worker), queue)
		if err == nil || !strings.Contains(err.Error(), "GRANT DELETE ON") {
			t.Errorf("check: %v", err)
		}
	})
}

func TestRelayNeedsNoPool(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t)
		services.FillPool(t, b.pool)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := errors.Join(b.Check(ctx, queue), b.Enqueue(ctx, queue, messages(1, 3))); err != nil {
			t.Fatal(err)
		}
		if depth, err := b.Depth(ctx, queue); err != nil || *depth.Ready != 3 {
			t.Errorf("depth %+v, %v", depth, err)
		}
	})
}
