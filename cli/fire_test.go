package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/connect/wire"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/store"
)

const twoReceivers = `
receivers:
- {key: orders, event: order.placed, http: 'http://127.0.0.1:9/${CLI_TEST_NOT_SET}'}
- {key: placed, event: order.placed, lane: mail, http: 'http://127.0.0.1:9'}
`

// events returns the events in the store.
func (b *testBundle) events() []*waybill.Event {
	b.t.Helper()
	st, closeStore, err := wire.OpenStore(b.t.Context(), wire.StoreOptions{URL: b.store})
	if err != nil {
		b.t.Fatal(err)
	}
	defer closeStore()
	events, err := st.Events(b.t.Context(), store.EventFilter{Limit: 10_000})
	if err != nil {
		b.t.Fatal(err)
	}
	return events
}

func TestFireOne(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, twoReceivers)
		args := []string{
			"fire", "order.placed", "--payload", `{ "id": 1 }`, "--event-version", "3", "--header", "tenant=a", "--header", "shop=b",
			"--dedupe-key", "order-1", "--occurred-at", "2026-12-01T09:30:00.000001Z", "--correlation-id", "request 7",
		}
		if got := b.succeeds(args...); got.out != "fired 1 event, 2 deliveries\n" || got.err != "" {
			t.Errorf("fire = %+v", got)
		}
		got := b.events()[0]
		if string(got.Payload) != `{ "id": 1 }` || got.Version != 3 || got.CorrelationID != "request 7" || got.OccurredAt.Format("15:04:05.000000") != "09:30:00.000001" {
			t.Errorf("event = %+v", got)
		}
		if diff := cmp.Diff(map[string]string{"tenant": "a", "shop": "b"}, got.Headers); diff != "" {
			t.Errorf("headers (-want +got):\n%s", diff)
		}
		b.fails(1, []string{"nothing was written", "dedupe key"}, args...)
	})
}

func TestFireFile(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, twoReceivers)
		big := strings.Repeat("x", 3<<20)
		path := b.file("events.jsonl", "\xef\xbb\xbf"+`{"name":"order.placed","payload":{"id":1}}`+"\r\n\n"+
			`{"payload":"`+big+`","name":"order.placed"}`+"\n"+
			`  {"name":"order.lost","payload":null,"version":2,"headers":{"a":"b"},"correlation_id":"c"}`) // no line end
		got := b.succeeds("fire", "--file", path)
		if got.out != "fired 3 events, 4 deliveries\n" || got.err != "bridge: warning: no receiver is declared for order.lost\n" {
			t.Errorf("fire = %+v", got)
		}
		want := []string{`order.placed={"id":1}`, `order.placed="` + big + `"`, `order.lost=null`}
		for i, event := range b.events() {
			if event.Name+"="+string(event.Payload) != want[i] {
				t.Errorf("event %d = %s, %.100s", i, event.Name, event.Payload)
			}
		}
	})
}

func TestWrongLineRejectsWholeFile(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, twoReceivers)
		good := strings.Repeat(`{"name":"order.placed","payload":{"id":1}}`+"\n", 600)
		for i, test := range []struct{ name, line, want string }{
			{"text", "order.placed", "invalid character 'o'"},
			{"wrong time", `{"name":"x","payload":{},"occurred_at":"noon"}`, `occurred_at "noon": write the time like`},
			{"incomplete line", `{"name":"order.placed","payl`, "one JSON object per line"},
			{"list", `["order.placed"]`, "one JSON object per line"},
			{"no name", `{"payload":{}}`, "name and payload are required"},
			{"no payload", `{"name":"order.placed"}`, "name and payload are required"},
			{"number as name", `{"name":7,"payload":{}}`, "name cannot be a JSON number"},
			{"unknown field", `{"name":"x","payload":{},"playload":{}}`, `unknown field "playload"`},
			{"two values", `{"name":"x","payload":{}}{"name":"x","payload":{}}`, "write one event per line"},
			{"extra brace", `{"name":"x","payload":{}}}`, "write one event per line"},
			{"negative version", `{"name":"x","payload":{},"version":-1}`, "version -1 is not between 1 and"},
			{"invalid UTF-8", "{\"name\":\"x\",\"payload\":\"\xff\"}", "not UTF-8"},
		} {
			path := b.file(fmt.Sprintf("wrong%d.jsonl", i), good+test.line+"\n"+good)
			b.fails(1, []string{path + ":601: ", test.want}, "fire", "--file", path)
		}
		b.fails(1, []string{"has no events"}, "fire", "--file", b.file("empty.jsonl", " \n\n"))
		if n := len(b.events()); n != 0 {
			t.Errorf("%d events were written, want 0", n)
		}
	})
}

func TestWrongPayloadHasItsPlace(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, twoReceivers)
		for payload, want := range map[string]string{
			`{id: 1}`:                   "near byte 2",
			`{"id": 1`:                  "unexpected end",
			``:                          "unexpected end",
			"\"M\xfcller\"":             "not UTF-8",
			strings.Repeat("[", 10_001): "max depth",
		} {
			b.fails(1, []string{"--payload: ", want}, "fire", "order.placed", "--payload", payload)
		}
	})
}
