package incoming_test

import (
	"context"
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/feature/incoming"
	"github.com/waybill-go/waybill/internal/test/stores"
)

func TestHeadersThatProgramsWrite(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.db.Exec(`INSERT INTO #incoming (name, payload, headers) VALUES
			('job', '{"Name": "a1"}', '{"id": 9007199254740993, "test": true, "user": null, "text": "\u00e4"}'),
			('job', '{"Name": "a2"}', '[]')`) // PHP writes an empty object so
		b.once()
		b.wantLeft(0, 0)
		ran := b.deliver()
		want := map[string]string{"id": "9007199254740993", "test": "true", "user": "", "text": "ä"}
		if diff := cmp.Diff(want, ran[0].Event.Headers); diff != "" || len(ran[1].Event.Headers) > 0 {
			b.Errorf("the second event has %v, and the first (-want +got):\n%s", ran[1].Event.Headers, diff)
		}
	})
}

// A relay can fire the row long after the INSERT.
func TestEventOccurredWhenItsRowWasInserted(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.insert("a1")
		inserted := b.rows()[0].InsertedAt
		b.db.SetClockOffset(time.Hour)
		if got := b.deliver()[0].Event.OccurredAt; !got.Equal(inserted) {
			b.Errorf("the event occurred at %s, want %s", got, inserted)
		}
	})
}

func TestVersionZeroIsNoVersion(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.db.Exec(`INSERT INTO #incoming (name, payload, version) VALUES ('job', '{"Name": "a1"}', 0)`)
		b.once()
		b.wantLeft(0, 0)
		if got := b.deliver()[0].Event.Version; got != 1 {
			b.Errorf("the version is %d", got)
		}
	})
}

// A program can fire such strings on purpose, so they arrive unchanged.
func TestPayloadThatIsEncodedTwiceCausesAWarning(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		payloads := [][2]string{
			{"object", `"{\"id\": 7}"`}, {"object", `"{}"`}, {"array", ` "\n[1]"`},
			{"text", `"[draft] order 7"`}, {"text", `"7"`}, {"text", `{"id": "{}"}`}, {"text", `null`},
		}
		for _, p := range payloads {
			b.db.Exec(`INSERT INTO #incoming (name, payload) VALUES ($1, $2)`, p[0], p[1])
			b.once()
		}
		b.log.Want(b, 2, "encoded twice")
		b.log.Want(b, 1, "encoded twice", "json.dumps", "array")
		ran := b.deliver()
		for _, d := range ran {
			if want := payloads[d.Event.ID-1][1]; string(d.Event.Payload) != want {
				b.Errorf("got %s, want %s", d.Event.Payload, want)
			}
		}
		if len(ran) != len(payloads) {
			b.Errorf("%d events have arrived", len(ran))
		}
	}, func(b *testBundle) {
		run := func(ctx context.Context, _ *waybill.Delivery) error { return b.record(ctx) }
		b.registry.Add(waybill.Receiver{Key: "all", Event: "*", Run: run})
	})
}

// insertWithID does what COPY can do with the grants of a producer.
func (b *testBundle) insertWithID(id int64, payload string) {
	b.Helper()
	overriding := stores.Pick(b.db, map[string]string{"postgres": "OVERRIDING SYSTEM VALUE", "mysql": "", "sqlite": ""})
	b.db.Exec(fmt.Sprintf(`INSERT INTO #incoming (id, name, payload) %s VALUES (%d, 'job', '%s')`, overriding, id, payload))
}

// restartIDs follows docs/incoming-table.md. Only a DDL statement sets MySQL's counter back, and relays run none.
func (b *testBundle) restartIDs() {
	if b.db.Name == "mysql" {
		b.db.Exec(`ALTER TABLE #incoming AUTO_INCREMENT = 1`)
	}
}

func TestRowsWithTheirOwnIDsAreFiredAndBlockNoOthers(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		stop := b.serve(b.store, bridge.Options{Poll: 20 * time.Millisecond})
		for i, id := range []int64{5000, 0, -1, math.MinInt64, math.MaxInt64} {
			b.insertWithID(id, fmt.Sprintf(`{"Name": "a%d"}`, i+1))
			b.awaitIdle()
		}
		b.restartIDs()
		b.insert("a6")
		b.awaitIdle()
		stop()
		b.wantDelivered(numbered("a", 6)...)

		b.insertWithID(math.MaxInt64, `{"Name": 7}`)
		b.once()
		if n, err := incoming.TableOf(b.store).Delete(b.Context(), incoming.Filter{Failed: true}); n != 1 {
			b.Fatalf("deleted %d rows: %v", n, err)
		}
		b.restartIDs()
		b.insert("a7")
		b.wantDelivered(numbered("a", 7)...)
	})
}
