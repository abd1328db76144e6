package cli

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/store"
)

// Each answer says what will still happen to a run, and names the command for the rest.
func TestCommandsSayWhatHappensToARun(t *testing.T) {
	t.Parallel()
	for _, worker := range []string{"running", "killed"} {
		bubble.Run(t, worker, func(t *testing.T) {
			b, ctx := &changing{testBundle: setup(t, oneReceiver)}, t.Context()
			reg := waybill.NewRegistry("shop")
			reg.Add(waybill.Receiver{Key: "a", Event: "*", Run: func(context.Context, *waybill.Delivery) error { return nil },
				Options: waybill.Options{Lane: "mail", Lease: time.Hour}})
			st := sqlitetest.File(t, strings.TrimPrefix(b.store, "sqlite:"), reg)
			check := func(_ any, err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			event := waybill.Event{Name: "order.placed", Payload: []byte("{}")}
			check(st.FireAll(ctx, event, waybill.Envelope{Event: event, DedupeKey: "reminder-7"}))
			claimed, err := st.Claim(ctx, store.ClaimRequest{Relay: "r", Receivers: []string{"a"}, Limit: 1, Lease: time.Minute})
			check(nil, err)
			check(st.Take(ctx, waybill.TakeRequest{Worker: "host:1:aa", Messages: []waybill.Message{claimed[0].Message}}))
			check(nil, st.Heartbeat(ctx, store.Process{ID: "host:1:aa", Kind: "worker", Slots: 1}))
			if worker != "running" {
				time.Sleep(time.Minute)
			}

			b.succeeds("pause", "a", "--reason", "test")
			b.prints("the dedupe key stays in use", "cancel", "--dedupe-key", "reminder-7")
			b.prints("they will wait, because", "retry", "2", "--status", "cancelled")
			b.prints("a run that fails or loses its worker is tried again", "cancel", "1")
			b.prints("is cancelled when its lease ends", "cancel", "1", "--running")
			if worker == "running" {
				b.prints("the receiver hasn't returned yet", "retry", "1")
				b.prints("retried: 0", "retry", "--lost")
			} else {
				b.prints("or after `bridge retry --lost delivery 1`", "retry", "1")
				b.says(b.succeeds("retry", "--lost").out, "retried: 1", "if a worker has only just died, repeat this command")
			}
		})
	}
}
