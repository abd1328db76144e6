package waybill_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
)

type (
	payment struct {
		OrderID int
		Cents   int `json:"cents"`
	}
	private struct{ cents int }
	// readOnly is the type of a subscriber, which never fires it.
	readOnly struct{ cents int }
	// writeOnly is the type of a program that only fires it.
	writeOnly struct{ cents int }
	// ping is like the code that protoc generates for an empty message.
	ping struct{ sizeCache int32 }
	node struct {
		*node
		Name string
	}
)

func (r *readOnly) UnmarshalJSON(text []byte) error { r.cents = len(text); return nil }
func (w writeOnly) MarshalJSON() ([]byte, error)    { return json.Marshal(payment{Cents: w.cents}) }
func (p *ping) ProtoReflect() int32                 { return p.sizeCache }

func declareError[T any]() error {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[T](reg, "paid")
	return reg.Err()
}

func TestTypesThatWouldLoseAllTheirData(t *testing.T) {
	t.Parallel()
	const hidden = "none of its fields is exported"
	wantError(t, declareError[private](), hidden)
	wantError(t, declareError[struct{ *private }](), hidden)
	for _, err := range []error{
		declareError[struct{}](), declareError[struct{ _ int }](), declareError[ping](), declareError[node](),
		declareError[readOnly](), declareError[writeOnly](), declareError[struct{ time.Time }](), declareError[[]int](),
		declareError[struct {
			private
			ID int
		}](),
		declareError[struct {
			private `json:"-"`
		}](),
	} {
		wantError(t, err)
	}

	reg := waybill.NewRegistry("shop")
	waybill.Declare[readOnly](reg, "paid")
	_, err := reg.Plan(t.Context(), readOnly{cents: 1})
	wantError(t, err, hidden)
	wantError(t, decodeError[writeOnly](`{"cents":1}`), "none of the type's fields is exported")
}

type stamped struct {
	time.Time
	Cents int
}

func (s stamped) MarshalJSON() ([]byte, error) { return json.Marshal(payment{Cents: s.Cents}) }

// day has its own encoding, which is that of its embedded time for the zero value.
type day struct {
	time.Time
	Format struct{ IsShort bool }
}

func (d day) MarshalJSON() ([]byte, error) {
	if d.Format.IsShort {
		return json.Marshal(d.Time.Format(time.DateOnly))
	}
	return d.Time.MarshalJSON()
}

// nullTime is the other way round.
type nullTime struct {
	time.Time
	Valid bool
}

func (n nullTime) MarshalJSON() ([]byte, error) {
	if !n.Valid {
		return []byte("null"), nil
	}
	return n.Time.MarshalJSON()
}

func TestTypesThatWouldLoseAField(t *testing.T) {
	t.Parallel()
	type line struct{ Prices map[string][]*private }
	type cart struct{ Lines []line }
	type bill struct{ line }
	wantError(t, declareError[struct{ Amount private }](), "the field Amount would be empty")
	wantError(t, declareError[cart](), "the field Lines.Prices would be empty")
	wantError(t, declareError[bill](), "the field Prices would be empty")
	wantError(t, declareError[struct{ Zone *time.Location }](), "the field Zone would be empty")
	type dated struct {
		time.Time
		Cents int
	}
	type diary struct{ All []dated }
	wantError(t, declareError[dated](), "the embedded Time would be encoded instead of the field Cents")
	wantError(t, declareError[diary](), "the embedded Time would be encoded instead of the field All.Cents")
	type pointed struct {
		*time.Time
		ID int
	}
	wantError(t, declareError[pointed](), "the embedded Time would be encoded instead of the field ID")

	type tree struct{ Children []*tree }
	for _, err := range []error{
		declareError[tree](), declareError[stamped](), declareError[struct{ Set map[string]struct{} }](),
		declareError[struct{ At time.Time }](), declareError[struct{ Ping *ping }](), declareError[struct{ Cause error }](),
		declareError[day](), declareError[nullTime](),
		declareError[struct{ Link url.URL }](), // nobody could tag its field User
		declareError[struct {
			In  readOnly
			Out writeOnly
		}](),
		declareError[struct {
			Amount private `json:"-"`
			ID     int
		}](),
	} {
		wantError(t, err)
	}
}

func TestASecondOptionsIsRefused(t *testing.T) {
	t.Parallel()
	run, one := func(context.Context, payment) error { return nil }, waybill.Options{}
	for _, declare := range []func(*waybill.Registry){
		func(reg *waybill.Registry) {
			waybill.Declare[ping](reg, "ping", waybill.EventOptions{}, waybill.EventOptions{})
		},
		func(reg *waybill.Registry) { waybill.On(reg, "book", run, one, one) },
		func(reg *waybill.Registry) {
			waybill.OnMany(reg, "book", func(context.Context, []payment) error { return nil }, one, one)
		},
	} {
		reg := waybill.NewRegistry("shop")
		waybill.Declare[payment](reg, "paid")
		declare(reg)
		wantError(t, reg.Err(), "pass at most one")
	}
}

func decodeError[T any](text string) error {
	_, err := waybill.Decode[T](waybill.NewRegistry("shop"), &waybill.Event{Name: "paid", Version: 1, Payload: payload(text)})
	return err
}

func TestDecodeRefusesPayloadsThatDoNotFit(t *testing.T) {
	t.Parallel()
	const none, spelling = "none of the payload's keys is a field", `lacks the field "OrderID"`
	for text, want := range map[string]string{
		`{"amount":5}`:                      none,
		`{"data":{"OrderID":1,"cents":5}}`:  none,
		`{"list":[{"cents":5}],"a":"\":{"}`: none,
		`{"a":"\\","b":"cents"}`:            none,
		`{"order_id":1}`:                    spelling,
		`{"cents":5, "order_id" : 1}`:       spelling,
		`{"a":{"b":"}"},"Order-Id":1}`:      spelling,
		` null `:                            "the payload is null",
	} {
		for _, err := range []error{decodeError[payment](text), decodeError[struct{ payment }](text)} {
			wantError(t, err, "decode the payload of paid", want)
			if !waybill.IsPermanent(err) {
				t.Errorf("%s: %v is not permanent", text, err)
			}
		}
	}
	wantError(t, decodeError[*payment](`{"amount":5}`), none)
}

func TestDecodeRefusesAnotherSpellingInsideAPayload(t *testing.T) {
	t.Parallel()
	type tree struct {
		Leaf     payment
		Branches []tree
	}
	type order struct {
		Items   []payment
		Last    *payment `json:"latest,omitempty"`
		ByName  map[string]payment
		Grid    [1][]*payment
		Tree    tree
		Own     readOnly
		Unknown any
	}
	for text, field := range map[string]string{
		`{"items":[{"OrderID":1}, {"cents":2,"order_id":1}]}`: "Items.OrderID",
		`{"latest":{"order-id":1}}`:                           "latest.OrderID",
		`{"ByName":{"secret":{"order_id":1}}}`:                "ByName.OrderID",
		`{"Grid":[[null,{"order_id":1}]]}`:                    "Grid.OrderID",
		`{"Tree":{"Branches":[{"Leaf":{"order_id":1}}]}}`:     "Tree.Branches.Leaf.OrderID",

		`{"Items":[{"tax":1},{},null,{"order_id":1,"orderID":1}], "latest":null}`: "",
		`{"Items":[],"ByName":{"order_id":{}},"other":{"order_id":1}}`:            "",
		`{"Own":{"order_id":1},"Unknown":{"order_id":1}}`:                         "",
		`{"Items":[{"note":"{\"order_id\":1},[\\","more":{"order_id":1}}]}`:       "",
	} {
		if err := decodeError[order](text); field != "" {
			wantError(t, err, `lacks the field "`+field+`"`)
		} else if err != nil {
			t.Errorf("%s: %v", text, err)
		}
	}
	wantError(t, decodeError[[]payment](`[{"order_id":1}]`), `lacks the field "OrderID"`)
}

func TestDecodeAcceptsCompatiblePayloads(t *testing.T) {
	t.Parallel()
	type optional struct {
		Note   string    `json:"note,omitempty"`
		At     time.Time `json:",omitzero"`
		Coupon *string
	}
	for name, err := range map[string]error{
		"the type has gained a field":       decodeError[payment](`{"OrderID":1}`),
		"the type has gained its first one": decodeError[payment](`{}`),
		"the type has lost a field":         decodeError[payment](`{"OrderID":1,"cents":5,"tax":1}`),
		"both":                              decodeError[payment](`{"tax":1,"cents":5}`),
		"zeros":                             decodeError[payment](`{"OrderID":0,"cents":null}`),
		"another case":                      decodeError[payment](`{"orderId":1}`),
		"an escaped key":                    decodeError[payment](`{"\u0063ents":5}`),
		"both spellings":                    decodeError[payment](`{"order_id":1,"orderid":1}`),
		"a leading underscore":              decodeError[struct{ ID, N int }](`{"_id":1,"n":1}`),
		"similar fields":                    decodeError[struct{ AB, A_B int }](`{"a_b":1}`),
		"only an optional field is there": decodeError[struct {
			payment
			optional
		}](`{"NOTE":"a"}`),
		"no fields":          decodeError[struct{}](`{"a":1}`),
		"only optional ones": decodeError[optional](`{"a":1}`),
		"an optional struct": decodeError[struct{ *payment }](`{"a":1}`),
		"its own decoding":   decodeError[readOnly](`{"a":1}`),
		"a map":              decodeError[map[string]int](`{"a":1}`),
		"null for a pointer": decodeError[*payment](`null`),
		"null for a slice":   decodeError[[]payment](`null`),
	} {
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestNewerVersionIsNeverDecoded(t *testing.T) {
	t.Parallel()
	const want = "event paid has version 2, and this program declares version 1"
	reg := waybill.NewRegistry("shop")
	waybill.Declare[payment](reg, "paid")
	waybill.OnEach(reg, "each", func(context.Context, payment) ([]waybill.Target, error) { return nil, nil },
		func(context.Context, payment, string) error { return nil })
	event := &waybill.Event{Name: "paid", Version: 2, Payload: payload(`{"order":{"id":1},"cents":5}`)}

	_, whole := waybill.Decode[payment](reg, event)
	_, part := waybill.Decode[struct{ Cents int }](reg, event)
	for _, err := range []error{whole, part} {
		wantError(t, err, want)
		if !waybill.IsSnooze(err) || waybill.IsPermanent(err) {
			t.Errorf("%v doesn't make the delivery wait", err)
		}
	}
	_, err := waybill.Decode[map[string]any](reg, event)
	wantError(t, err)
	_, err = reg.Receiver("each").Targets(t.Context(), event)
	wantError(t, err, want)
	_, err = waybill.KeyOf(func(p payment) string { return fmt.Sprint(p.OrderID) })(reg, event)
	wantError(t, err, want)
	if key, err := waybill.KeyOf(func(p payment) string { return fmt.Sprint(10 / p.Cents) })(reg, event); key != "2" {
		t.Errorf("the key that still fits is %q: %v", key, err)
	}
}

func BenchmarkDecode(b *testing.B) {
	type order struct {
		ID       int    `json:"id"`
		Customer string `json:"customer"`
		Note     string `json:"note"`
		Items    []payment
	}
	reg := waybill.NewRegistry("shop")
	waybill.Declare[order](reg, "ordered")
	large, _ := json.Marshal(order{1, "ada@example.com", strings.Repeat("text ", 100), make([]payment, 20)})
	for name, text := range map[string][]byte{"small": []byte(`{"id":1,"customer":"ada@example.com"}`), "large": large} {
		b.Run(name, func(b *testing.B) {
			event := &waybill.Event{Name: "ordered", Version: 1, Payload: text}
			for b.Loop() {
				if _, err := waybill.Decode[order](reg, event); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

var _, _ = private{cents: 1}, node{node: nil} // only reflection sees these fields
