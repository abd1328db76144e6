package waybill_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/waybill-go/waybill"
)

func unchanged(payload json.RawMessage, _ int) (json.RawMessage, error) { return payload, nil }

func TestDeclareRefusesWrongDeclarations(t *testing.T) {
	t.Parallel()
	one := func(name string, opts waybill.EventOptions) func(*waybill.Registry) {
		return func(reg *waybill.Registry) { waybill.Declare[orderPlaced](reg, name, opts) }
	}
	for _, c := range []struct {
		name    string
		declare []func(*waybill.Registry)
		want    []string
	}{
		{"correct", []func(*waybill.Registry){one("order.placed", waybill.EventOptions{Version: 3, Upgrade: unchanged, Keep: time.Hour})}, nil},
		{"the same twice", []func(*waybill.Registry){one("order.placed", waybill.EventOptions{}), one("order.placed", waybill.EventOptions{Version: 1})}, nil},
		{"one type with two names", []func(*waybill.Registry){one("order.placed", waybill.EventOptions{}), one("order.made", waybill.EventOptions{})},
			[]string{`declare waybill_test.orderPlaced as "order.made"`, `already declared as "order.placed"`}},
		{"one type with two versions", []func(*waybill.Registry){one("order.placed", waybill.EventOptions{}), one("order.placed", waybill.EventOptions{Version: 2, Upgrade: unchanged})},
			[]string{`already declared as "order.placed", version 1`}},
		{"two types with one name", []func(*waybill.Registry){one("order.placed", waybill.EventOptions{}),
			func(reg *waybill.Registry) { waybill.Declare[orderShipped](reg, "order.placed") }}, []string{"waybill_test.orderPlaced already has that name"}},
		{"no name", []func(*waybill.Registry){one("", waybill.EventOptions{})}, []string{"the event name is empty"}},
		{"wildcard", []func(*waybill.Registry){one("*", waybill.EventOptions{})}, []string{`"*" means every event`}},
		{"long name", []func(*waybill.Registry){one(strings.Repeat("x", 256), waybill.EventOptions{})}, []string{"has 256 bytes: the limit is 255"}},
		{"control character", []func(*waybill.Registry){one("order\nplaced", waybill.EventOptions{})}, []string{`"order\nplaced" has control characters`}},
		{"negative version", []func(*waybill.Registry){one("a", waybill.EventOptions{Version: -1})}, []string{"version -1 is not between"}},
		{"large version", []func(*waybill.Registry){one("a", waybill.EventOptions{Version: 1 << 31})}, []string{"version 2147483648 is not between"}},
		{"upgrade of the first version", []func(*waybill.Registry){one("a", waybill.EventOptions{Upgrade: unchanged})}, []string{"needs a Version of 2 or more"}},
		{"version without an upgrade", []func(*waybill.Registry){one("a", waybill.EventOptions{Version: 2})}, []string{"version 2 needs an Upgrade function"}},
		{"negative keep", []func(*waybill.Registry){one("a", waybill.EventOptions{Keep: -1})}, []string{"keep -1ns is negative"}},
		{"long keep", []func(*waybill.Registry){one("a", waybill.EventOptions{Keep: 1 << 31 * time.Second})}, []string{"the limit is 24855 days (68 years)"}},
		{"pointer", []func(*waybill.Registry){func(reg *waybill.Registry) { waybill.Declare[*orderPlaced](reg, "a") }}, []string{"it is a pointer: declare waybill_test.orderPlaced"}},
		{"interface", []func(*waybill.Registry){func(reg *waybill.Registry) { waybill.Declare[any](reg, "a") }}, []string{"it is an interface"}},
		{"envelope", []func(*waybill.Registry){func(reg *waybill.Registry) { waybill.Declare[waybill.Envelope](reg, "a") }}, []string{"it needs no declaration"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			reg := waybill.NewRegistry("shop")
			for _, declare := range c.declare {
				declare(reg)
			}
			wantError(t, reg.Err(), c.want...)
		})
	}
}

// upgraded declares version 3 of order.placed with an upgrade and one receiver.
func upgraded(t *testing.T, upgrade func(payload json.RawMessage, from int) (json.RawMessage, error)) *waybill.Registry {
	t.Helper()
	reg := waybill.NewRegistry("shop")
	waybill.Declare[orderPlaced](reg, "order.placed", waybill.EventOptions{Version: 3, Upgrade: upgrade})
	waybill.On(reg, "mail", ignore)
	if err := reg.Err(); err != nil {
		t.Fatal(err)
	}
	return reg
}

func TestDecodeUpgradesOldPayloads(t *testing.T) {
	t.Parallel()
	reg := upgraded(t, func(payload json.RawMessage, from int) (json.RawMessage, error) {
		upgraded := fmt.Appendf(nil, `{"id":%s,"notes":"from %d"}`, payload, from)
		copy(payload, "9") // must not change the event, which deliveries share
		return upgraded, nil
	})
	for version, c := range map[int]struct {
		payload string
		want    orderPlaced
	}{
		1: {`7`, orderPlaced{ID: 7, Notes: "from 1"}},
		2: {`7`, orderPlaced{ID: 7, Notes: "from 2"}},
		3: {`{"id":7}`, orderPlaced{ID: 7}},
	} {
		event := &waybill.Event{Name: "order.placed", Version: version, Payload: payload(c.payload)}
		got, err := waybill.Decode[orderPlaced](reg, event)
		if err != nil || got != c.want || string(event.Payload) != c.payload {
			t.Errorf("version %d was decoded as %+v, %v, and the event is now %s; want %+v", version, got, err, event.Payload, c.want)
		}
	}
	// A type that is not declared has no upgrade.
	loose, err := waybill.Decode[map[string]any](reg, &waybill.Event{Version: 1, Payload: payload(`{"id":7}`)})
	if err != nil || loose["id"] != 7.0 {
		t.Errorf("decoded %v, %v", loose, err)
	}
}

// TestDecodeErrorsArePermanent because another attempt would fail in the same way.
func TestDecodeErrorsArePermanent(t *testing.T) {
	t.Parallel()
	broken := errors.New("no such currency")
	for _, c := range []struct {
		upgraded string
		err      error
		want     string
	}{
		{`{"id":7}`, broken, "upgrade the payload of order.placed from version 2 to 3: no such currency"},
		{``, nil, "the Upgrade function returned no payload"},
		{`{"id":`, nil, "decode the payload of order.placed as waybill_test.orderPlaced: "},
		{`{"id":"seven"}`, nil, "decode the payload of order.placed as waybill_test.orderPlaced: "},
	} {
		reg := upgraded(t, func(json.RawMessage, int) (json.RawMessage, error) { return payload(c.upgraded), c.err })
		d := &waybill.Delivery{Event: &waybill.Event{Name: "order.placed", Version: 2, Payload: payload(`{}`)}}
		err := reg.Receiver("mail").Run(t.Context(), d)
		wantError(t, err, c.want)
		if !waybill.IsPermanent(err) || (c.err != nil && !errors.Is(err, c.err)) {
			t.Errorf("%v: want a permanent error that wraps %v", err, c.err)
		}
	}
}

func TestDecodeErrorsNameTheRemedy(t *testing.T) {
	t.Parallel()
	type order struct{ parcel }
	const naive, offset = `"2030-01-31T12:00:00.5"`, "with its offset"
	for text, want := range map[string][]string{
		`{"by": "ada", "at": ` + naive + `}`: {offset, "timestamptz"},
		`{"at": "2030-01-31"}`:               {offset},
		`{"Insured": "7"}`:                   {"Insured of type"},
		`"{\"by\": \"ada\"}"`:                {"encoded twice", "JSON.stringify"},
		`"ada"`:                              {"order: json: cannot unmarshal string"},
	} {
		_, err := waybill.Decode[order](waybill.NewRegistry("shop"), &waybill.Event{Name: "order.placed", Payload: payload(text)})
		for _, part := range want {
			wantError(t, err, part)
		}
	}
	text, err := waybill.Decode[string](waybill.NewRegistry("shop"), &waybill.Event{Payload: payload(`"{}"`)})
	if text != "{}" || err != nil {
		t.Errorf("a string that holds JSON gave %q, %v", text, err)
	}
}

// parcel has values that JSON libraries like to change.
type parcel struct {
	At      time.Time
	For     time.Duration
	Size    [3]int
	Label   []byte
	Parts   []parcel `json:",omitempty"`
	By      *string
	Insured int64
	Raw     json.RawMessage
	Number  uint64
}

func TestPayloadIsDecodedAsItWasFired(t *testing.T) {
	t.Parallel()
	reg := waybill.NewRegistry("shop")
	waybill.Declare[parcel](reg, "parcel.sent")
	fired := parcel{
		At: noon.Add(789).In(time.FixedZone("", 5*3600+1800)), For: 1234567, Size: [3]int{1, 2, 3}, Label: []byte{0, 0xff, 7},
		Parts: []parcel{{Raw: payload(`null`)}}, By: new("Grüße <&> \u2028 \"x\" 😀"), Insured: 1<<62 + 1, Raw: payload(`{"z":1,"a":[1.10]}`), Number: 1<<64 - 1,
	}
	got, err := waybill.Decode[parcel](reg, plan(context.Background(), t, reg, fired).Event)
	if diff := cmp.Diff(fired, got); err != nil || diff != "" {
		t.Errorf("%v (-fired +decoded):\n%s", err, diff)
	}
}
