package mysql_test

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/incoming"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/feature/subscription"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/mysql"
)

// crm returns the store of another service, with a receiver of orders.
func (s *shop) crm(options waybill.Options) *mysql.Store {
	reg := waybill.NewRegistry("shop")
	reg.Add(waybill.Receiver{
		Key: "crm", Event: "order", Options: options, Run: func(context.Context, *waybill.Delivery) error { return nil },
	})
	return open(s.T, services.MySQLDSN(s.T, s.url), reg)
}

func (s *shop) subscribe(crm *mysql.Store) {
	s.Helper()
	_, err := subscription.TableOf(crm).Subscribe(s.ctx, "crm", true)
	s.must(err)
}

// insertRows inserts n incoming rows with the same values of name, payload and dedupe_key.
func (s *shop) insertRows(tx *sql.Tx, n int, values string) {
	s.Helper()
	if tx == nil {
		tx = s.begin()
		defer func() { s.must(tx.Commit()) }()
	}
	rows := strings.Join(slices.Repeat([]string{"(" + values + ")"}, n), ",")
	_, err := tx.Exec(`INSERT INTO waybill_incoming (name, payload, dedupe_key) VALUES ` + rows)
	s.must(err)
}

func (s *shop) fireRows() {
	s.Helper()
	logger, log := logtest.New()
	incoming.New(s.store, waybill.DefaultLane, logger).Once(s.ctx)
	log.Want(s.T, 0, "ERROR")
}

const (
	goodRow      = `'order', '{}', NULL`
	badRow       = `'order', '{', NULL`
	placeholders = `waybill_delivery WHERE receiver = 'waybill.plan.crm'`
)

// The open transaction has rows before, between and after those of the relays, so each scan would meet one.
func TestNoServiceWaitsForAProducer(t *testing.T) {
	t.Parallel()
	for name, n := range map[string]int{"small tables": 2, "most rows of the tables": 1100} {
		inShop(t, name, func(s *shop) {
			crm := s.crm(waybill.Options{Subscribe: true})
			s.subscribe(crm)
			producer := s.begin()
			produce := func(committed func()) {
				for part := range 3 {
					s.fire(producer, order{})
					s.insertRows(producer, 1, goodRow)
					if part < 2 {
						committed()
					}
				}
				services.MySQLExec(s.T, s.url, `ANALYZE TABLE waybill_event, waybill_delivery, waybill_incoming`)
			}
			produce(func() {
				s.insertRows(nil, n/2, goodRow)
				s.insertRows(nil, n/2, badRow)
			})
			s.fireRows()
			rows, all := incoming.TableOf(s.store), incoming.Filter{Limit: -1}
			for _, change := range []func(context.Context, incoming.Filter) (int, error){rows.Retry, rows.Delete} {
				changed, err := change(s.ctx, all)
				s.must(err)
				s.equal("failed rows that were changed", changed, n)
			}

			for more := true; more; {
				planned, err := subscription.TableOf(crm).Plan(s.ctx, "crm")
				s.must(err)
				more = planned.More
			}
			s.equal("planned deliveries", s.count(`waybill_delivery WHERE receiver = 'crm'`), n)

			produce(func() { s.fireNow(n/2, plain) })
			s.subscribe(crm)
			_, dropped, err := subscription.TableOf(crm).End(s.ctx, "crm", false)
			s.must(err)
			s.equal("dropped placeholders", dropped, int64(n))
			s.must(producer.Commit())
		})
	}
}

func TestSelectionsWorkInATransactionThatHasFired(t *testing.T) {
	t.Parallel()
	inShop(t, "mysql", func(s *shop) {
		s.subscribe(s.crm(waybill.Options{Subscribe: true}))
		own, other := s.begin(), s.begin()
		s.insertRows(nil, 1, goodRow)
		for _, tx := range []*sql.Tx{own, other} {
			s.fire(tx, order{})
			s.insertRows(tx, 1, goodRow)
		}
		in := s.store.WithTx(waybill.FromSQL(own))
		deleted, err := incoming.TableOf(in).Delete(s.ctx, incoming.Filter{})
		s.must(err)
		_, dropped, err := subscription.TableOf(in).End(s.ctx, "crm", false)
		s.must(err)
		s.equal("deleted rows and placeholders", []int{deleted, int(dropped)}, []int{2, 1})
	})
}

func TestNoProducerWaitsForABatchOfRows(t *testing.T) {
	t.Parallel()
	inShop(t, "mysql", func(s *shop) {
		s.insertRows(nil, 3, goodRow)
		s.must(s.store.Transaction(s.ctx, "", func(ctx context.Context, _ any, in store.Store) error {
			batch, err := incoming.TableOf(in).Lock(ctx, incoming.Request{Limit: 10})
			s.equal("rows of the batch", len(batch.Rows), 3)
			s.insertRows(nil, 1, goodRow)
			s.wantFreeProducers()
			return err
		}))
	})
}

func TestFireSeesASubscriptionAfterItsSnapshotAndDoesNotLockIt(t *testing.T) {
	t.Parallel()
	inShop(t, "mysql", func(s *shop) {
		crm, producer := s.crm(waybill.Options{Subscribe: true}), s.begin()
		s.fire(producer, order{})
		s.subscribe(crm)
		wanted := s.fire(producer, order{})
		_, _, err := subscription.TableOf(crm).End(s.ctx, "crm", false)
		s.must(err)
		time.Sleep(owners.KnownInMySQLFor)
		s.fire(producer, order{})
		s.must(producer.Commit())
		s.equal("placeholders, and those of the second event",
			[]int{s.count(placeholders), s.count(fmt.Sprint(placeholders, ` AND event_id = `, wanted))}, []int{1, 1})
	})
}

func TestABusyProgramDoesNotReadTheSubscriptionsForEachEvent(t *testing.T) {
	t.Parallel()
	inShop(t, "mysql", func(s *shop) {
		producer := s.begin()
		s.fire(producer, order{})
		services.MySQLExec(s.T, s.url, `RENAME TABLE waybill_subscription TO hidden`)
		s.fire(producer, order{})
		time.Sleep(owners.KnownInMySQLFor)
		_, err := s.tryFire(producer, order{})
		wantError(s.T, err, "read the subscriptions")
	})
}

func TestFireNeedsNoConnectionOfTheStore(t *testing.T) {
	t.Parallel()
	inShop(t, "mysql", func(s *shop) {
		producer := s.begin() // its snapshot lacks the subscription
		s.subscribe(s.crm(waybill.Options{Subscribe: true}))
		s.must(s.store.Close())
		s.fire(producer, order{})
		s.must(producer.Commit())
		s.equal("placeholders", s.count(placeholders), 1)
	})
}

func TestServicesWorkWithSafeUpdates(t *testing.T) {
	t.Parallel()
	inShop(t, "mysql", func(s *shop) {
		s.insertRows(nil, 3, goodRow)
		s.fireRows()
		s.equal("rows and events", []int{s.count(`waybill_incoming`), s.count(`waybill_event`)}, []int{0, 3})
	}, "sql_safe_updates=1")
}

func TestTheWatchFindsPlaceholdersAndRows(t *testing.T) {
	t.Parallel()
	inShop(t, "mysql", func(s *shop) {
		relay := *s
		relay.store = s.crm(waybill.Options{Subscribe: true})
		s.subscribe(relay.store)
		notifications := relay.listen()
		for name, add := range map[string]func(){
			"placeholders": func() { s.fireNow(150, plain) }, "rows": func() { s.insertRows(nil, 150, goodRow) },
		} {
			for range 2 { // the first ones stay
				add()
				time.Sleep(time.Second)
				s.equal("notifications for "+name, notifications(), int64(1))
			}
		}
	})
}
