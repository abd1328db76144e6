package failure_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	driver "github.com/go-sql-driver/mysql"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/record"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/mysql"
)

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// countedConn counts a round trip whenever it reads after a write.
type countedConn struct {
	net.Conn
	trips *atomic.Int64
	wrote atomic.Bool
}

func (c *countedConn) Write(p []byte) (int, error) {
	c.wrote.Store(true)
	return c.Conn.Write(p)
}

func (c *countedConn) Read(p []byte) (int, error) {
	if c.wrote.Swap(false) {
		c.trips.Add(1)
	}
	return c.Conn.Read(p)
}

// openCounted opens the store, and returns the counter of its round trips.
func (b *testBundle) openCounted() *atomic.Int64 {
	trips := new(atomic.Int64)
	counted := func(dial dialFunc) dialFunc {
		return func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := dial(ctx, network, address)
			return &countedConn{Conn: conn, trips: trips}, err
		}
	}
	if b.db.Name == "postgres" {
		config := services.PoolConfig(b.T, b.db.URL())
		config.ConnConfig.DialFunc = counted(config.ConnConfig.DialFunc)
		b.db.Connect(config)
		b.open()
		return trips
	}
	st, err := mysql.Open(b.Context(), b.db.URL(), b.reg, mysql.Options{Configure: func(config *driver.Config) error {
		err := services.MySQLDialer(b.T)(config)
		config.DialFunc = counted(config.DialFunc)
		return err
	}})
	b.must(err)
	b.Cleanup(func() { st.Close() })
	b.store = st
	return trips
}

// sendTogether tries each write once, as the slots of a worker do.
func (b *testBundle) sendTogether(writes []*record.Write) {
	var sender record.Sender
	var sending sync.WaitGroup
	for _, w := range writes {
		sending.Go(func() { sender.Send(b.Context(), b.store, w) })
	}
	sending.Wait()
}

func TestFailuresShareTheirRoundTrips(t *testing.T) {
	t.Parallel()
	stores.EachServer(t, func(t *testing.T, db *stores.Database) {
		b := setup(t, db)
		b.declareShip()
		b.declareRefund(func(context.Context) error { return nil })
		byDelivery := waybill.KeyOf(func(f ParcelFailed) string { return fmt.Sprint(f.DeliveryID) })
		waybill.On(b.reg, "parcel.audit", func(context.Context, ParcelFailed) error { return nil },
			waybill.Options{Flow: &waybill.Flow{Key: byDelivery, Ordered: true}})
		trips := b.openCounted()
		const failures = 50
		writes := b.claimedAll(failures)
		trips.Store(0)
		b.sendTogether(writes)
		each := float64(trips.Load()) / failures
		if t.Logf("%.2f round trips for each failure", each); each == 0 || each >= 2 {
			t.Error("want fewer than 2")
		}
		b.wantEvents(failures)
	}, stores.Options{Shared: true})
}

func TestEachFailureOfAGroupHasItsOwnEvent(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.declareShip()
		b.declareRefund(nil)
		b.open()
		writes := b.claimedAll(5)
		cancelled, lost := writes[1], writes[2]
		lost.ClaimedBy = "an earlier worker"
		b.db.Exec(`UPDATE #delivery SET cancelled_at = claimed_at, may_finish = true WHERE id = $1`, cancelled.DeliveryID)
		b.sendTogether(writes)
		b.wantShipments(waybill.Cancelled, 1)
		if b.wantEvents(3); cancelled.Status != waybill.Cancelled || !lost.Lost {
			b.Errorf("got %+v and %+v, want a cancelled and a lost write", cancelled, lost)
		}
		if n := b.db.Count("history WHERE failure_event = 'parcel.failed'"); n != 3 {
			b.Errorf("%d rows of the history name the event, want 3", n)
		}
		b.serve(b.store)
		time.Sleep(time.Second)
		for i, failure := range b.wantRefunds(3) {
			events, err := b.store.Events(b.Context(), store.EventFilter{IDs: []int64{failure.EventID}})
			b.must(err)
			if e := b.refunds[i].Event; e.CausationID != failure.EventID || e.CorrelationID != events[0].CorrelationID {
				b.Errorf("the failure of event %d has the cause %d and the correlation id %q", failure.EventID, e.CausationID, e.CorrelationID)
			}
		}
	})
}

func TestRefusedEventAndLockedRowDelayNoOtherFailure(t *testing.T) {
	t.Parallel()
	stores.EachServer(t, func(t *testing.T, db *stores.Database) {
		b := setup(t, db)
		b.declareShip()
		b.declareRefund(nil)
		b.open()
		writes := b.claimedAll(6)
		db.Exec(`ALTER TABLE #event ADD CONSTRAINT poison CHECK (causation_id <> 2)`)
		_, tx := db.Begin(b.store)
		_, err := tx.Exec(`UPDATE ` + db.Prefix + `delivery SET last_error = 'locked' WHERE id = 4`)
		b.must(err)
		began := time.Now()
		b.sendTogether(writes)
		if b.wantEvents(4); time.Since(began) > time.Second {
			t.Errorf("the others have waited for %s", time.Since(began))
		}
		b.must(tx.Rollback())
		for _, w := range writes {
			b.send(b.store, w, 3)
		}
		b.wantShipments(waybill.Failed, 6)
		b.wantEvents(5)
		b.wantProblem("1 delivery to parcel.ship")
	})
}

func TestReceiverThatCannotBePlannedAffectsNoOther(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(context.Context) error{
		"error": func(context.Context) error { return errors.New("no auditor is known") },
		"panic": func(context.Context) error { panic("no auditor") },
		"hang":  func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() },
	} {
		t.Run(name, func(t *testing.T) {
			onEachStore(t, func(b *testBundle) {
				var repaired atomic.Bool
				b.declareShip()
				b.declareRefund(func(context.Context) error { return nil })
				waybill.OnEach(b.reg, "parcel.audit", func(ctx context.Context, _ ParcelFailed) ([]waybill.Target, error) {
					if !repaired.Load() {
						return nil, fault(ctx)
					}
					return []waybill.Target{{Name: waybill.DeliveryFrom(ctx).Receiver}}, nil
				}, func(context.Context, ParcelFailed, string) error { return nil })
				b.start()
				b.fire(Parcel{"7"}, Parcel{"8"})
				time.Sleep(20 * time.Second)
				b.wantRefunds(2)
				b.wantProblem("")

				repaired.Store(true)
				time.Sleep(30 * time.Second)
				b.wantRefunds(2)
				if n := b.db.Count("history WHERE receiver = 'parcel.audit' AND target = 'parcel.ship'"); n != 2 {
					b.Errorf("%d audits after the repair, want 2", n)
				}
			})
		})
	}
}

func TestReceiverWithoutAKeyStaysAProblemUntilItIsCancelled(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.declareShip()
		b.declareRefund(nil)
		noKey := waybill.KeyOf(func(ParcelFailed) string { panic("the payload has no id") })
		waybill.On(b.reg, "parcel.audit", func(context.Context, ParcelFailed) error { return nil },
			waybill.Options{Flow: &waybill.Flow{Key: noKey, Ordered: true}})
		b.start()
		b.fire(Parcel{"7"})
		time.Sleep(130 * time.Second)
		b.wantRefunds(1)
		b.wantProblemOf("unplanned", "the payload has no id")
		_, _, err := ops.Cancel(b.Context(), b.store, store.Filter{Receiver: "parcel.audit"}, byAnn)
		b.must(err)
		b.wantProblemOf("unplanned", "")
	})
}

func TestOwnStepsContinueWhileThePoolIsFull(t *testing.T) {
	t.Parallel()
	for name, wrap := range map[string]func(store.Store) store.Store{
		"plain":   func(st store.Store) store.Store { return st },
		"wrapped": func(st store.Store) store.Store { return struct{ store.Store }{st} },
	} {
		bubble.Run(t, name, func(t *testing.T) {
			b := setup(t, stores.Postgres(t, stores.Options{Conns: 2}))
			b.declareShip()
			b.declareRefund(func(context.Context) error { return nil }, waybill.Options{Subscribe: true})
			waybill.Every(b.reg, "packing", "@every 1m", func(time.Time) Parcel { return Parcel{"scheduled"} })
			b.open()
			b.fire(slices.Repeat([]any{Parcel{"7"}}, 3)...)
			b.db.Exec(`INSERT INTO #incoming (name, payload) VALUES ('parcel.failed', '{}')`) // this one needs the planner
			defer services.FillPool(t, b.db.Pool)()
			b.serve(wrap(b.store))
			time.Sleep(70 * time.Second)
			b.wantRefunds(3 + 1 + 1)
		})
	}
}

func TestOnlyOlderRowsAreUnreceivedByTheirText(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.declareShip()
		b.declareRefund(nil)
		b.open()
		w := b.claimed()
		w.Error = "no receiver got the failure event: a quotation"
		b.send(b.store, w, 1)
		b.wantProblem("")
		b.db.Exec(`UPDATE #history SET failure_unreceived = NULL`)
		b.wantProblem("a quotation")
		b.db.Exec(`UPDATE #history SET failure_unreceived = true, error = ''`)
		b.wantProblem("1 delivery to parcel.ship")
	})
}

func TestIncomingRowKeepsItsPlaceIfItsTargetsWaitForThePool(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, stores.Postgres(t, stores.Options{Conns: 2}))
		b.declareRefund(b.db.Pool.Ping)
		b.open()
		b.db.Exec(`INSERT INTO #incoming (name, payload) VALUES ('parcel.failed', '{}')`)
		free := services.FillPool(t, b.db.Pool)
		stop := b.serve(b.store)
		time.Sleep(30 * time.Second)
		stop()
		free()
		if b.db.Count("incoming WHERE error IS NULL") != 1 {
			t.Error("the row has failed")
		}
	})
}
