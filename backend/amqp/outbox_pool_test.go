package amqp

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/heartbeat"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
)

// pooledSender is the sender of an application that shares its pool with the store.
type pooledSender struct {
	*sender
	outbox *Outbox
	pool   *pgxpool.Pool
	refuse *atomic.Bool // further connections
}

func startPooledSender(t *testing.T, url string) pooledSender {
	t.Helper()
	config, refuse, log := services.PoolConfig(t, url), new(atomic.Bool), slog.New(slog.DiscardHandler)
	config.BeforeConnect = func(context.Context, *pgx.ConnConfig) error {
		if refuse.Load() {
			return errors.New("too many connections")
		}
		return nil
	}
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(pool.Close)
	st, err := postgres.Open(t.Context(), pool, waybill.NewRegistry("shop"), postgres.Options{Logger: log})
	if err != nil {
		t.Fatal(err)
	}
	outbox, err := NewOutbox(st, "amqp://peer")
	if err != nil {
		t.Fatal(err)
	}
	s := newSender(st, new(peer).open(t, "amqp").publishers, log)
	s.running, s.interrupt = context.WithCancel(t.Context())
	t.Cleanup(heartbeat.Start(st, log, s.process, &s.tally))
	t.Cleanup(s.stop)
	t.Cleanup(s.election.start())
	return pooledSender{s, outbox, pool, refuse}
}

func TestOutcomeIsRecordedWhileThePoolIsFull(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := startPooledSender(t, services.Migrated(t))
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		for range 2 {
			check(s.outbox.PublishNow(t.Context(), "", "mails", false, false, messagePublishing("", waybill.Message{}).Publishing))
		}
		claimed, err := s.store.Claim(t.Context(), store.ClaimRequest{Relay: "relay", Receivers: []string{outboxName}, Limit: 2, Lease: time.Minute})
		check(err)
		taken, err := waybill.Take(t.Context(), s.store, waybill.TakeRequest{Worker: s.id, Messages: []waybill.Message{claimed[0].Message}})
		check(err)

		free := services.FillPool(t, s.pool)
		check(s.sendTaken(t.Context(), taken))
		s.release(claimed[1].Message)
		check(s.finish(t.Context()))
		free()
		for _, status := range []waybill.Status{waybill.Succeeded, waybill.Pending} {
			if found, err := s.store.Deliveries(t.Context(), store.Filter{Status: status}); len(found) != 1 {
				t.Errorf("%d messages are %s (%v), want 1", len(found), status, err)
			}
		}
	})
}

func TestOneProcessPublishesWhileAPoolIsFull(t *testing.T) {
	t.Parallel()
	const held = 0
	for _, wait := range []time.Duration{held, 1750 * time.Millisecond, 2500 * time.Millisecond, 3500 * time.Millisecond, 4 * time.Second} {
		for _, hasSpare := range []bool{true, false} {
			bubble.Run(t, fmt.Sprintf("wait %s, spare %t", wait, hasSpare), func(t *testing.T) {
				url := services.Migrated(t)
				first := startPooledSender(t, url)
				time.Sleep(time.Second)
				second := startPooledSender(t, url)
				// publishes checks that a process may publish without a gap for 10 s, after a time.
				publishes := func(want pooledSender, after time.Duration) {
					t.Helper()
					for began := time.Now(); time.Since(began) < after+10*time.Second; time.Sleep(100 * time.Millisecond) {
						one, two := first.election.won(), second.election.won()
						if (one && two) || (time.Since(began) >= after && !want.election.won()) {
							t.Fatalf("after %s, the first process publishes: %t, the second: %t", time.Since(began), one, two)
						}
					}
				}
				publishes(first, 0)
				free := services.FillPool(t, first.pool)
				if wait != held {
					free()
					free = services.CrowdPool(t, first.pool, wait)
				}
				first.refuse.Store(!hasSpare)
				if hasSpare {
					publishes(first, 0)
				} else {
					publishes(second, 35*time.Second)
				}
				free()
				first.refuse.Store(false)
				publishes(first, 20*time.Second)
			})
		}
	}
}
