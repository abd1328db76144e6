package mysql_test

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/mysql"
)

// shop is an application with a store, and with a pool at REPEATABLE READ.
type shop struct {
	*testing.T
	ctx   context.Context
	url   string
	store *mysql.Store
	pool  *sql.DB
}

// order has one delivery for receiver mail. Its fields are those of its target.
type order struct {
	Unique, Second string
	Later          time.Duration
}

func shopReceivers() *waybill.Registry {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[order](reg, "order")
	reg.Add(waybill.Receiver{
		Key: "mail", Event: "order", Run: func(context.Context, *waybill.Delivery) error { return nil },
		Targets: func(_ context.Context, event *waybill.Event) ([]waybill.Target, error) {
			var o order
			_ = json.Unmarshal(event.Payload, &o)
			target := waybill.Target{Name: "customer", UniqueKeys: []string{o.Unique, o.Second}}
			if o.Later > 0 {
				target.DueAt = time.Now().Add(o.Later)
			}
			return []waybill.Target{target}, nil
		},
	})
	return reg
}

// newShop takes options of the application's DSN. The store gets them too.
func newShop(t *testing.T, options ...string) *shop {
	url := services.MigratedMySQL(t, "waybill")
	services.MySQLExec(t, url, `CREATE TABLE stock (id INT PRIMARY KEY, n INT NOT NULL); INSERT INTO stock VALUES (1, 0), (2, 0)`)
	st := open(t, services.MySQLDSN(t, url, options...), shopReceivers())
	return &shop{T: t, ctx: t.Context(), url: url, store: st, pool: services.MySQLPool(t, url, options...)}
}

// inShop runs a parallel subtest in simulated time. There a statement that waits for a lock reaches its timeout at once.
func inShop(t *testing.T, name string, test func(*shop), options ...string) {
	bubble.Run(t, name, func(t *testing.T) { test(newShop(t, options...)) })
}

func (s *shop) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *shop) equal(what string, got, want any) {
	s.Helper()
	if !reflect.DeepEqual(got, want) {
		s.Fatalf("%s: got %.200v, want %.200v", what, fmt.Sprint(got), fmt.Sprint(want))
	}
}

// begin returns a transaction that has its snapshot.
func (s *shop) begin() *sql.Tx {
	s.Helper()
	tx, err := s.pool.BeginTx(s.ctx, nil)
	s.must(err)
	s.Cleanup(func() { _ = tx.Rollback() })
	s.must(tx.QueryRow(`SELECT count(*) FROM stock`).Scan(new(int)))
	return tx
}

func (s *shop) exec(tx *sql.Tx, statements ...string) {
	s.Helper()
	for _, text := range statements {
		_, err := tx.ExecContext(s.ctx, text)
		s.must(err)
	}
}

func (s *shop) tryFire(tx *sql.Tx, event any) (int64, error) {
	ctx, cancel := context.WithTimeout(s.ctx, time.Minute)
	defer cancel()
	return s.store.Fire(ctx, waybill.FromSQL(tx), event)
}

func (s *shop) fire(tx *sql.Tx, event any) int64 {
	s.Helper()
	id, err := s.tryFire(tx, event)
	s.must(err)
	return id
}

func (s *shop) fireNow(n int, event func(i int) any) []int64 {
	s.Helper()
	events := make([]any, n)
	for i := range events {
		events[i] = event(i)
	}
	ids, err := s.store.FireAll(s.ctx, events...)
	s.must(err)
	return ids
}

func plain(int) any { return order{} }

func deduped(key string) any { return waybill.Envelope{Event: order{}, DedupeKey: key} }

func (s *shop) claim(n int) (messages []waybill.Message) {
	s.Helper()
	claimed, err := s.store.Claim(s.ctx, store.ClaimRequest{Relay: "relay", Receivers: []string{"mail"}, Limit: n, Lease: time.Minute})
	s.must(err)
	for _, row := range claimed {
		messages = append(messages, row.Message)
	}
	return messages
}

func (s *shop) take(messages []waybill.Message) (claims []waybill.Message) {
	s.Helper()
	taken, err := s.store.Take(s.ctx, waybill.TakeRequest{Worker: "worker", Messages: messages})
	s.must(err)
	for _, d := range taken {
		claims = append(claims, d.Claim())
	}
	return claims
}

func (s *shop) ack(claims []waybill.Message, status waybill.Status) {
	s.Helper()
	var acks []store.Ack
	for _, claim := range claims {
		ack := store.Ack{Message: claim, Status: status}
		if status != waybill.Succeeded {
			ack.Wait, ack.Error = time.Hour, "no"
		}
		acks = append(acks, ack)
	}
	results, err := s.store.Ack(s.ctx, acks)
	s.must(err)
	for _, result := range results {
		s.equal("the answer to an ack", result, store.Recorded)
	}
}

func (s *shop) count(from string) (n int) {
	s.Helper()
	tx, err := s.pool.BeginTx(s.ctx, nil) // the DSN can turn autocommit off
	s.must(err)
	defer tx.Rollback()
	s.must(tx.QueryRow(`SELECT count(*) FROM ` + from).Scan(&n))
	return n
}

// wantFreeProducers fails if a producer of other keys has to wait.
func (s *shop) wantFreeProducers() {
	s.Helper()
	tx := s.begin()
	for n := range 10 {
		key := fmt.Sprint(n, "-other-", rand.Int64())
		s.fire(tx, order{})
		s.fire(tx, waybill.Envelope{Event: order{Unique: key, Second: key}, DedupeKey: key})
	}
	s.must(tx.Rollback())
}

func wantError(t *testing.T, err error, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if err == nil || !strings.Contains(err.Error(), part) {
			t.Errorf("got the error %v, want one with %q", err, part)
			return
		}
	}
}
