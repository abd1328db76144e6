//go:build system || soak

package outage_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/outage"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

func TestProbesAmongManySnoozedDeliveries(t *testing.T) {
	const snoozed = 3000
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		ctx, reg := t.Context(), waybill.NewRegistry("shop")
		must := func(_ any, err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		reg.Add(waybill.Receiver{Key: "poll", Event: "posted", Run: func(context.Context, *waybill.Delivery) error { return nil }})
		st := db.Open(reg)
		must(st.FireAll(ctx, slices.Repeat([]any{waybill.Event{Name: "posted", Payload: []byte("{}")}}, snoozed)...))
		var middle int64
		must(nil, db.SQL().QueryRow(`SELECT min(id) + 1500 FROM `+db.Prefix+`delivery`).Scan(&middle))
		since, until := db.Time(time.Now().Add(-time.Hour)), db.Time(time.Now().Add(time.Hour))
		db.Exec(`UPDATE #delivery SET deferred_as = 'snoozed', last_error = 'snoozed', available_at = ` + until +
			`, snoozed_until = ` + until + `, deferred_at = ` + since + `, taken_at = ` + since)
		park := func(id int64) {
			db.Exec(fmt.Sprint(`UPDATE #delivery SET deferred_as = 'unavailable', snoozed_until = NULL, available_at = `, until, ` WHERE id = `, id))
		}
		wantProbe := func(what string, id int64) {
			t.Helper()
			time.Sleep(3 * time.Second) // one round
			if db.Count(fmt.Sprint(`delivery WHERE available_at < `, until, ` AND id = `, id)) == 0 {
				t.Fatalf("%s wasn't probed", what)
			}
		}
		entriesRead := func() (n int) {
			if db.Name == "postgres" {
				for range 2 { // before PostgreSQL 15, a session only reports every 500 ms
					db.Exec(`DO $$ BEGIN PERFORM pg_stat_force_next_flush(); EXCEPTION WHEN undefined_function THEN PERFORM pg_sleep(0.6); END $$`)
				}
				must(nil, db.SQL().QueryRow(`SELECT sum(idx_tup_read)::bigint FROM pg_stat_user_indexes WHERE indexrelname = 'delivery_retrying'`).Scan(&n))
			}
			return n
		}

		park(middle)
		w := outage.NewWatcher(st, slog.New(slog.DiscardHandler))
		defer w.Start(ctx, []string{"default"})()
		time.Sleep(2 * time.Second)
		wantProbe("the delivery of an earlier worker", middle)

		before := entriesRead()
		for range 5 {
			park(middle)
			wantProbe("the delivery that keeps failing", middle)
		}
		park(middle)
		park(middle + 1)
		w.Recorded(&waybill.Delivery{ID: middle + 1, Receiver: "poll"}, store.Ack{Status: waybill.Pending, DeferredAs: store.Unavailable})
		wantProbe("a new failure", middle+1)
		if read := entriesRead() - before; read > snoozed {
			t.Errorf("the probes have read %d rows beside %d snoozed ones", read, snoozed)
		}

		db.Exec(`DELETE FROM #delivery WHERE deferred_as = 'unavailable'`)
		park(middle + 2)
		wantProbe("another worker's delivery, once the known ones have finished,", middle+2)
		time.Sleep(time.Minute)
		if w.IsProbing("poll") {
			t.Error("it still probes, although nothing is parked")
		}
	}, stores.Options{Conns: 1})
}
