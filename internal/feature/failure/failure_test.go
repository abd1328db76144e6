package failure_test

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/store"
)

func TestEachWayToFailedFiresOneEvent(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		ways := map[string]func(context.Context) error{
			"last attempt": func(context.Context) error { return errBroken },
			"permanent":    func(context.Context) error { return waybill.Permanent(errBroken) },
			"panic":        func(context.Context) error { panic("no label") },
			"deferral":     func(context.Context) error { return waybill.Defer(time.Second) },
			"timeout":      func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() },
			"refused":      func(context.Context) error { return nil },
			"good":         func(context.Context) error { return nil },
			"late success": func(ctx context.Context) error { // a deferral in the last attempt is not a failure
				switch d := waybill.DeliveryFrom(ctx); {
				case d.Attempt == 1:
					return errBroken
				case d.DeferredAt.IsZero():
					return waybill.Defer(time.Second)
				}
				return nil
			},
		}
		targets := func(context.Context, Parcel) (all []waybill.Target, _ error) {
			for name := range ways {
				all = append(all, waybill.Target{Name: name})
			}
			return all, nil
		}
		waybill.OnEach(b.reg, "parcel.ship", targets, func(ctx context.Context, _ Parcel, way string) error {
			return ways[way](ctx)
		}, shipping)
		waybill.OnTx(b.reg, "parcel.book", func(context.Context, *sql.Tx, Parcel) error { return errBroken }, shipping)
		waybill.On(b.reg, "parcel.log", func(context.Context, Parcel) error { return waybill.Permanent(errBroken) })
		b.declareRefund(nil)
		b.start()
		b.db.Exec(stores.Pick(b.db, map[string]string{
			"postgres": `ALTER TABLE #history ADD CHECK (target <> 'refused' OR outcome = 'failed')`,
			"mysql":    `ALTER TABLE #history ADD CHECK (target <> 'refused' OR outcome = 'failed')`,
			"sqlite": `CREATE TRIGGER refuse BEFORE INSERT ON #history WHEN new.target = 'refused' AND new.outcome <> 'failed'
				BEGIN SELECT RAISE(ABORT, 'no'); END`,
		}))
		b.fire(Parcel{"7"})
		time.Sleep(time.Minute)

		got := map[string]string{}
		for _, f := range b.wantRefunds(7) {
			got[f.Receiver+" "+f.Target] = fmt.Sprintf("%d %.14s", f.Attempts, f.Error)
		}
		want := map[string]string{
			"parcel.ship last attempt": "2 the carrier is", "parcel.ship permanent": "1 the carrier is",
			"parcel.ship panic": "2 panic: no labe", "parcel.ship deferral": "2 deferred for 1",
			"parcel.ship timeout": "2 context deadli", "parcel.ship refused": "1 the database r",
			"parcel.book ": "2 the carrier is",
		}
		if diff := cmp.Diff(want, got); diff != "" {
			b.Errorf("attempts and errors (-want +got):\n%s", diff)
		}
		b.wantShipments(waybill.Succeeded, 2)
		b.wantProblem("")
	})
}

func TestEventDescribesTheFailure(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.reg = waybill.NewRegistry("shop")
		waybill.Declare[ParcelFailed](b.reg, "parcel.failed")
		waybill.Declare[Parcel](b.reg, "parcel.packed", waybill.EventOptions{
			Version: 2,
			Upgrade: func(old json.RawMessage, _ int) (json.RawMessage, error) {
				return []byte(strings.Replace(string(old), "Title", "Name", 1)), nil
			},
		})
		b.declareShip()
		b.reg.Rename("ship", "parcel.ship")
		b.declareRefund(nil)
		b.open()
		const payload, traceID = `{ "Title": "<7>" }`, "0af7651916cd43dd8448eb211c80319c"
		id := b.fire(Parcel{"good"}, waybill.Event{
			Name: "parcel.packed", Payload: []byte(payload), CorrelationID: "request-1",
			Headers: map[string]string{"token": "secret", "traceparent": "00-" + traceID + "-b7ad6b7169203331-01"},
		})[1]
		b.db.Exec(`UPDATE #delivery SET receiver = 'ship'`)
		b.serve(b.store)
		time.Sleep(time.Second)

		failure := b.wantRefunds(1)[0]
		if parcel, err := waybill.Decode[Parcel](b.reg, failure.Event()); parcel.Name != "<7>" || err != nil {
			b.Errorf("the original event is %+v: %v", parcel, err)
		}
		event := b.refunds[0].Event
		want := `{"receiver":"parcel.ship","delivery_id":2,"attempts":1,"error":"the carrier is broken","event_id":2,` +
			`"event_name":"parcel.packed","event_version":1,"event_payload":` + payload + `}`
		if string(event.Payload) != want {
			b.Errorf("got the payload\n%s, want\n%s", event.Payload, want)
		}
		if event.CausationID != id || event.CorrelationID != "request-1" {
			b.Errorf("got the cause %d and the correlation id %q", event.CausationID, event.CorrelationID)
		}
		if len(event.Headers) != 1 || !strings.Contains(event.Headers["traceparent"], traceID) {
			b.Errorf("got the headers %v, want only the trace", event.Headers)
		}
	})
}

func TestMissingEventFiresWithoutAPayload(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.declareShip()
		b.declareRefund(nil)
		b.open()
		b.fire(Parcel{"good"})
		b.db.Exec(stores.Pick(b.db, map[string]string{"postgres": "", "mysql": "", "sqlite": "PRAGMA foreign_keys = off; "}) +
			`UPDATE #delivery SET event_id = 99`)
		b.serve(b.store)
		time.Sleep(time.Second)
		failure := b.wantRefunds(1)[0]
		if _, err := waybill.Decode[Parcel](b.reg, failure.Event()); err == nil || failure.EventID != 99 {
			b.Errorf("decoded %+v: %v", failure, err)
		}
	})
}

func TestRetryFiresAgainAndCancelFiresNothing(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		release := make(chan struct{})
		waybill.On(b.reg, "parcel.ship", func(_ context.Context, p Parcel) error {
			if p.Name == "slow" {
				<-release
			}
			return waybill.Permanent(errBroken)
		}, shipping)
		b.declareRefund(nil)
		b.start()
		slow := b.fire(Parcel{"7"}, Parcel{"slow"})[1]
		time.Sleep(time.Second)
		_, _, err := ops.Cancel(b.Context(), b.store, store.Filter{Events: []int64{slow}}, ops.Action{Running: true})
		b.must(err)
		close(release)
		time.Sleep(time.Second)
		b.wantShipments(waybill.Cancelled, 1)
		b.wantRefunds(1)

		b.retry()
		time.Sleep(time.Second)
		if all := b.wantRefunds(2); all[0].DeliveryID != all[1].DeliveryID {
			b.Errorf("got %+v, want the same delivery twice", all)
		}
	})
}

// jointQueue makes a relay claim in a transaction, as River does.
type jointQueue struct {
	backend.TaskBackend
}

func (jointQueue) EnqueueTx(context.Context, any, string, []waybill.Message) error { return nil }

// loseRuns lets five runs of the only delivery end without an outcome.
func (b *testBundle) loseRuns() {
	for run := range 5 {
		request := store.ClaimRequest{Relay: "old", Receivers: []string{"parcel.ship"}, Limit: 1, Lease: time.Minute, Expired: run > 0}
		rows, err := b.store.Claim(b.Context(), request)
		b.must(err)
		_, err = b.store.Take(b.Context(), waybill.TakeRequest{Worker: "killed", Messages: []waybill.Message{rows[0].Message}})
		b.must(err)
		b.db.Advance(time.Hour)
	}
}

func TestRelayFiresAfterLostRuns(t *testing.T) {
	t.Parallel()
	for name, queue := range map[string]func() backend.TaskBackend{
		"separate steps":  func() backend.TaskBackend { return struct{ backend.TaskBackend }{local.New()} },
		"one transaction": func() backend.TaskBackend { return jointQueue{local.New()} },
	} {
		t.Run(name, func(t *testing.T) {
			onEachStore(t, func(b *testBundle) {
				b.declareShip()
				b.declareRefund(nil, waybill.Options{Lane: "money"})
				b.open()
				b.fire(Parcel{"7"})
				b.loseRuns()
				reported := 0
				hooks := relay.Hooks{Failed: func(string, store.Claimed) { reported++ }}
				r, err := relay.New(relay.Config{Store: b.store, Backend: queue(), Logger: quiet, Hooks: hooks})
				b.must(err)
				_, err = r.Once(b.Context(), 0)
				b.must(err)
				b.wantShipments(waybill.Failed, 1)
				b.serve(b.store)
				time.Sleep(time.Second)
				failure := b.wantRefunds(1)[0]
				if !strings.HasPrefix(failure.Error, "5 runs ended") || string(failure.EventPayload) != `{"Name":"7"}` || reported != 1 {
					b.Errorf("got %+v, and %d calls of the hook", failure, reported)
				}
			})
		})
	}
}

func TestCopyOfThePayloadHasTheStricterRetention(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	for name, c := range map[string]struct {
		original, declared waybill.Envelope
		stays, gone        time.Duration
		whole              bool
	}{
		"keep":           {original: waybill.Envelope{Keep: time.Hour}, stays: time.Minute, gone: 2 * time.Hour},
		"delete":         {original: waybill.Envelope{Delete: waybill.WhenSettled}, declared: waybill.Envelope{Keep: day}, gone: time.Minute, whole: true},
		"declared first": {original: waybill.Envelope{Keep: 90 * day}, declared: waybill.Envelope{Keep: day, Delete: waybill.WhenSucceeded}, stays: time.Hour, gone: 2 * day, whole: true},
	} {
		t.Run(name, func(t *testing.T) {
			onEachStore(t, func(b *testBundle) {
				b.declareShip()
				b.declareRefund(nil)
				b.reg.SetRetention("parcel.failed", c.declared.Keep, c.declared.Delete)
				b.open()
				stop := b.serve(b.store)
				envelope := c.original
				envelope.Event = Parcel{"7"}
				b.fire(envelope)
				time.Sleep(time.Second / 2)
				stop()
				b.wantRefunds(1)
				copies := func(after time.Duration, condition string) int {
					b.db.SetClockOffset(after)
					_, err := b.store.Prune(b.Context(), store.PruneRequest{Keep: 30 * day})
					b.must(err)
					return b.db.Count("event WHERE name = 'parcel.failed' AND " + condition)
				}
				if c.stays > 0 && copies(c.stays, "payload IS NOT NULL") != 1 {
					b.Errorf("the copy is gone after %s", c.stays)
				}
				if copies(c.gone, "payload IS NOT NULL") != 0 || (copies(c.gone, "true") == 0) != c.whole {
					b.Errorf("after %s, the payload is left, or the rest is not as declared", c.gone)
				}
			})
		})
	}
}
