package mysql

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
)

func TestAnIdleProcessSendsFewStatements(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		run := func(context.Context, *waybill.Delivery) error { return nil }
		ordered := &waybill.Flow{Ordered: true, Key: waybill.KeyOf(func(key string) string { return key })}
		reg := waybill.NewRegistry("shop")
		reg.Add(waybill.Receiver{Key: "mail", Event: "order", Run: run})
		reg.Add(waybill.Receiver{Key: "crm", Event: "order", Run: run, Options: waybill.Options{Subscribe: true, Flow: ordered}})
		st, err := Open(t.Context(), services.MigratedMySQL(t, "waybill"), reg, Options{Configure: services.MySQLDialer(t)})
		if err != nil {
			t.Fatal(err)
		}
		defer st.Close()
		pools := st.db.pools
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() {
			ended <- bridge.Run(ctx, st, local.New(), bridge.Options{Logger: slog.New(slog.DiscardHandler)})
		}()
		sent := func() (n float64) {
			if err := pools.steps.QueryRow(`SHOW SESSION STATUS LIKE 'Questions'`).Scan(new(string), &n); err != nil {
				t.Error(err)
			}
			return n
		}

		time.Sleep(quietAfter + time.Second)
		// The counter of one session must have all statements. Opening the lock's connection has just resized the pool.
		pools.steps.SetMaxOpenConns(1)
		before := sent()
		const period = 30 * time.Second // longer than idleTime, together with the start
		time.Sleep(period)
		// The subscriber costs one statement a second, on top of the 8 that an idle process may send.
		rate := (sent() - before) / period.Seconds()
		if others := pools.transactions.Stats().OpenConnections; rate > 9 || others > 0 {
			t.Errorf("it sends %.1f statements a second, and uses %d further connections", rate, others)
		}
		t.Logf("%.1f statements a second", rate)
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}
