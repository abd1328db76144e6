//go:build system || soak

package mysql_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/mysql"
)

// Eight producers at REPEATABLE READ contend for keys, cancel and roll back, while two processes deliver and prune.
// Each run writes its effect in its transaction.
func TestProducersUnderLoad(t *testing.T) {
	for _, kind := range []string{"none", "dedupe", "unique"} {
		t.Run(kind, func(t *testing.T) {
			s := newShop(t)
			services.MySQLExec(t, s.url, `CREATE TABLE fired (event BIGINT PRIMARY KEY, dedupe_key VARCHAR(20) NOT NULL);
				CREATE TABLE effect (id BIGINT AUTO_INCREMENT PRIMARY KEY, event BIGINT NOT NULL)`)
			ctx, stop := context.WithCancel(s.ctx)
			var others, producers sync.WaitGroup
			defer others.Wait()
			defer stop()
			for range 2 {
				others.Go(func() { s.deliver(ctx) })
			}
			others.Go(func() { s.disturb(ctx) })

			var serial, cancels atomic.Int64
			var newest atomic.Pointer[firedOrder]
			newest.Store(&firedOrder{event: order{}})
			for p := range 8 {
				producers.Go(func() {
					random := rand.New(rand.NewPCG(1, uint64(p)))
					for range 120 {
						n, event := serial.Add(1), waybill.Envelope{Event: order{}}
						switch kind {
						case "dedupe":
							event.DedupeKey = fmt.Sprint(n / 8)
						case "unique":
							event.Event = order{Unique: fmt.Sprint(random.IntN(4))}
						}
						if err := s.produce(random, event, &newest, &cancels); err != nil {
							t.Errorf("a producer has failed: %v", err)
							return
						}
					}
				})
			}
			producers.Wait()
			for deadline := time.Now().Add(5 * time.Minute); s.count(`waybill_delivery`) > 0 && time.Now().Before(deadline); {
				time.Sleep(50 * time.Millisecond)
			}

			fired, effects := s.count(`fired`), s.count(`effect`)
			t.Logf("%d events, %d effects", fired, effects)
			s.equal("effects and cancels", effects+int(cancels.Load()), fired)
			s.equal("effects that are twice or of a rollback", effects-s.count(`fired WHERE event IN (SELECT event FROM effect)`), 0)
			s.equal("dedupe keys that were used twice", s.count(`fired AS a JOIN fired AS b USING (dedupe_key) WHERE dedupe_key <> '' AND a.event < b.event`), 0)
		})
	}
}

type firedOrder struct {
	id    int64
	event any
}

// produce runs one transaction. A fifth of them replace the newest event, and a fifth roll back. A replacement has the
// unique key that its cancel has locked, because two transactions that lock two keys in opposite order would deadlock.
func (s *shop) produce(random *rand.Rand, event waybill.Envelope, newest *atomic.Pointer[firedOrder], cancels *atomic.Int64) error {
	tx, err := s.pool.Begin()
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if err := tx.QueryRow(`SELECT count(*) FROM stock`).Scan(new(int)); err != nil {
		return err
	}
	var cancelled int
	if random.IntN(5) == 0 {
		replaced := newest.Load()
		event.Event = replaced.event
		filter := store.Filter{Events: []int64{replaced.id}}
		if cancelled, _, err = ops.Cancel(s.ctx, s.store.WithTx(waybill.FromSQL(tx)), filter, ops.Action{By: "shop"}); err != nil {
			return err
		}
	}
	id, err := s.tryFire(tx, event)
	if err == nil {
		_, err = tx.Exec(`INSERT INTO fired VALUES (?, ?)`, id, event.DedupeKey)
	}
	isDuplicate := errors.Is(err, waybill.ErrDuplicate)
	if err != nil && !isDuplicate {
		return err
	}
	time.Sleep(time.Duration(random.IntN(5)) * time.Millisecond)
	if random.IntN(5) == 0 {
		return nil
	}
	if err := tx.Commit(); err != nil {
		return err
	}
	if !isDuplicate {
		newest.Store(&firedOrder{id, event.Event})
	}
	cancels.Add(int64(cancelled))
	return nil
}

func (s *shop) deliver(ctx context.Context) {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[order](reg, "order")
	waybill.OnTx(reg, "mail", func(ctx context.Context, tx *sql.Tx, _ order) error {
		_, err := tx.ExecContext(ctx, `INSERT INTO effect (event) VALUES (?)`, waybill.DeliveryFrom(ctx).Event.ID)
		return err
	})
	quiet := slog.New(slog.DiscardHandler)
	st, err := mysql.Open(ctx, s.url, reg, mysql.Options{Logger: quiet, Timeout: time.Minute})
	if err == nil {
		defer st.Close()
		err = bridge.Run(ctx, st, local.New(), bridge.Options{Logger: quiet})
	}
	if err != nil && ctx.Err() == nil {
		s.Error(err)
	}
}

// disturb deletes the rows of keys all the time, and looks for a unique key that is owed twice.
func (s *shop) disturb(ctx context.Context) {
	st := open(s.T, s.url, shopReceivers())
	for hours := time.Duration(1); clock.Sleep(ctx, 20*time.Millisecond); hours++ {
		st.SetClockOffset(hours * time.Hour)
		var twice int
		err := errors.Join(st.Sample(s.ctx),
			s.pool.QueryRow(`SELECT count(unique_key_1) - count(DISTINCT unique_key_1) FROM waybill_delivery`).Scan(&twice))
		if err != nil || twice > 0 {
			s.Errorf("%d unique keys are owed twice, and the error is %v", twice, err)
			return
		}
	}
}
