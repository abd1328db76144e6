package amqp

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/record"
	"github.com/waybill-go/waybill/internal/test/memstore"
	"github.com/waybill-go/waybill/store"
)

// A message that the database does not return waits for 5 minutes after 5 tries, because the
// relay always begins with the oldest one.
func TestMessageThatCannotBeTaken(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		database := memstore.New(t, waybill.NewRegistry("shop"))
		outbox, err := NewOutbox(database, "amqp://localhost")
		if err != nil {
			t.Fatal(err)
		}
		if err := outbox.PublishNow(t.Context(), "", "mails", false, false, messagePublishing("", waybill.Message{}).Publishing); err != nil {
			t.Fatal(err)
		}
		database.Before(func(_ context.Context, method string, _ any) error {
			if method == "Take" || method == "Events" {
				return errors.New("timeout")
			}
			return nil
		})
		s := &sender{store: database, id: "outbox", log: slog.Default()}
		s.running, s.interrupt = context.WithCancel(t.Context())
		defer s.stop()
		for try := 1; try <= record.Tries; try++ {
			claimed, err := database.Claim(t.Context(), store.ClaimRequest{Relay: "relay", Receivers: []string{outboxName}, Limit: 1, Lease: time.Minute})
			if err != nil || len(claimed) != 1 {
				t.Fatalf("try %d: %d rows, %v", try, len(claimed), err)
			}
			if err := s.takeAndSend(t.Context(), []waybill.Message{claimed[0].Message}); err == nil {
				t.Error("no error")
			}
			if err := s.finish(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		row := database.Rows()[0]
		if wait := time.Until(row.AvailableAt); wait < record.RefusedDelay-time.Second || !strings.Contains(row.LastError, "timeout") || row.Attempts != 0 {
			t.Errorf("after %d tries the row is %+v", record.Tries, row)
		}
	})
}

type constraintError struct{}

func (constraintError) Error() string    { return "violates a constraint" }
func (constraintError) SQLState() string { return "23514" }

// The sender publishes nothing while an outcome is open, so a refused one must end.
func TestOutcomeThatTheDatabaseRefuses(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		database := memstore.New(t, waybill.NewRegistry("shop"))
		database.Before(func(_ context.Context, _ string, request any) error {
			acks, _ := request.([]store.Ack)
			if slices.ContainsFunc(acks, func(ack store.Ack) bool { return ack.DeliveryID == 2 }) {
				return constraintError{}
			}
			return nil
		})
		s := &sender{store: database, log: slog.New(slog.DiscardHandler)}
		for id := range int64(3) {
			s.writes = append(s.writes, &record.Write{Ack: store.Ack{Message: waybill.Message{DeliveryID: id + 1}, Status: waybill.Succeeded}})
		}
		if err := s.finish(t.Context()); !errors.Is(err, constraintError{}) || len(s.writes) != 1 {
			t.Errorf("%d outcomes are left, %v; want only the refused one", len(s.writes), err)
		}
		if err := s.finish(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

func TestNoMessageIsPublishedAfterItsLease(t *testing.T) {
	t.Parallel()
	for freeze, want := range map[time.Duration]int{0: 1, outboxLease: 0} {
		synctest.Test(t, func(t *testing.T) {
			database, broker := memstore.New(t, waybill.NewRegistry("shop")), new(peer)
			outbox, err := NewOutbox(database, "amqp://peer")
			if err != nil {
				t.Fatal(err)
			}
			err = outbox.PublishNow(t.Context(), "", "mails", false, false, messagePublishing("", waybill.Message{}).Publishing)
			claimed, claimErr := database.Claim(t.Context(), store.ClaimRequest{Relay: "relay", Receivers: []string{outboxName}, Limit: 1, Lease: time.Minute})
			if err := errors.Join(err, claimErr); err != nil {
				t.Fatal(err)
			}
			s := newSender(database, broker.open(t, "amqp").publishers, slog.New(slog.DiscardHandler))
			s.running, s.interrupt = context.WithCancel(t.Context())
			taken, err := waybill.Take(t.Context(), database, waybill.TakeRequest{Worker: s.id, Messages: []waybill.Message{claimed[0].Message}})
			time.Sleep(freeze)
			if err := errors.Join(err, s.sendTaken(t.Context(), taken)); err != nil {
				t.Fatal(err)
			}
			s.stop()
			rows := database.Rows()
			if n := broker.count(methodPublish); n != want || (want == 0 && (rows[0].Attempts != 0 || rows[0].Status != "pending")) {
				t.Errorf("after a freeze of %s, %d messages were published, and the rows are %+v", freeze, n, rows)
			}
		})
	}
}
