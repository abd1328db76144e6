package amqp

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/heartbeat"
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
}

func startPooledSender(t *testing.T, url string) pooledSender {
	t.Helper()
	pool, log := services.Pool(t, url), slog.New(slog.DiscardHandler)
	st, err := postgres.Open(t.Context(), pool, waybill.NewRegistry(), postgres.Options{Logger: log})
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
	return pooledSender{s, outbox, pool}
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
		taken, err := waybill.Take(t.Context(), s.store, s.id, []waybill.Message{claimed[0].Message})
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

// A process with a full pool keeps its heartbeats, but it cannot claim messages.
func TestAnotherProcessPublishesWhileThePoolIsFull(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		url := services.Migrated(t)
		first := startPooledSender(t, url)
		time.Sleep(time.Second)
		second := startPooledSender(t, url)
		after := func(seconds int, want pooledSender) {
			t.Helper()
			for range 10 * seconds {
				time.Sleep(100 * time.Millisecond)
				if first.election.won() && second.election.won() {
					t.Fatal("two processes publish")
				}
			}
			if !want.election.won() {
				t.Fatalf("the first process publishes: %t, the second: %t", first.election.won(), second.election.won())
			}
		}
		after(5, first)
		free := services.FillPool(t, first.pool)
		after(35, second)
		free()
		after(20, first)
	})
}
