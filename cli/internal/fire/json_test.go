package fire

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/waybill-go/waybill/internal/test/mutate"
	"github.com/waybill-go/waybill/internal/test/spellings"
)

func TestFieldsOfALine(t *testing.T) {
	t.Parallel()
	for field, want := range map[string]string{
		`"occurred_at":"2026-03-04 09:30:00+00"`:                             "at 2026-03-04T09:30:00Z",
		`"occurred_at":"2026-03-04T09:30:00"`:                                "at 2026-03-04T09:30:00Z",
		`"occurred_at":null,"headers":null,"version":null,"dedupe_key":null`: "at 0001-01-01T00:00:00Z version 0 key  map[]",
		`"Version":"2"`:                            "version 2 ",
		`"version":2.0,"headers":[]`:               "version 2 ",
		`"dedupe_key":12345678901234567890123`:     "key 12345678901234567890123 ",
		`"dedupe_key":"\ud83d\uDCE6\\ud800\ufffd"`: "key 📦\\ud800\uFFFD ",
		`"headers":{"a":1,"b":true,"c":null}`:      "map[a:1 b:true c:]",

		`"occurred_at":1772616600`:   `occurred_at is a number, which has no unit: write a time such as "2026-`,
		`"occurred_at":"03/04/2026"`: `occurred_at "03/04/2026": the order of day and month`,
		`"version":1.5`:              `version "1.5": `,
		`"dedupe_key":"M\udcfcller"`: `dedupe_key has \udcfc, which is not a character`,
		`"dedupe_key":false`:         "dedupe_key cannot be a JSON boolean",
		`"headers":{"\ud800":""}`:    `the name of a header has \ud800`,
		`"headers":{"a":["b"]}`:      `header "a" cannot be a JSON array`,
		`"headers":"a=b"`:            "headers cannot be a JSON string",
		``:                           "invalid character '}'",
	} {
		event, err := ParseLine([]byte(`{"name":"é","payload":1,` + field + `}`))
		got := fmt.Sprintf("at %s version %d key %s %v", event.OccurredAt.Format(time.RFC3339), event.Version, event.DedupeKey, event.Headers)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: %s\nwant %s", field, got, want)
		}
	}
}

func TestSpellingsInALine(t *testing.T) {
	t.Parallel()
	checkLineField(t, "occurred_at", spellings.Times, func(e Event) time.Time { return e.OccurredAt })
	checkLineField(t, "version", spellings.Counts, func(e Event) int { return e.Version })
}

func checkLineField[T comparable](t *testing.T, name string, kind spellings.Kind[T], field func(Event) T) {
	read := func(text string) (Event, error) {
		line, _ := json.Marshal(map[string]string{"name": "a", "payload": "", name: text})
		return ParseLine(line)
	}
	for text, want := range kind.Right {
		if got, err := read(text); err != nil || field(got) != want {
			t.Errorf("%s %q = %v, %v; want %v", name, text, field(got), err, want)
		}
	}
	for text, want := range kind.Wrong {
		if _, err := read(text); text != "" && (err == nil || !strings.Contains(err.Error(), want)) { // empty is absent
			t.Errorf("%s %q: %v, want %s", name, text, err, want)
		}
	}
}

// A line means what package json reads from it. An error is one short line.
func FuzzEventLine(f *testing.F) {
	mutate.Fuzz(f, 3000, []string{
		`{"name":"a","payload":{"id":[1,"\u00fc",null]}}`, `[{"name":"a"}]`, `null`,
		`{"name":"a.b","payload":1,"version":2,"headers":{"k":"v\n"},"dedupe_key":"\ud83d\udce6","correlation_id":"c"}`,
		`{"NAME": "a", "payload": null, "occurred_at": "2026-03-04T09:30:00.123+01:00"}`,
	}, func(t *testing.T, line string) {
		valid := utf8.ValidString(line) && json.Valid([]byte(line))
		if err := CheckPayload("f", []byte(line)); (err == nil) != valid {
			t.Errorf("as a payload: %v", err)
		}
		var want struct {
			Name       string
			Payload    json.RawMessage
			Version    int
			Headers    map[string]string
			Key        string    `json:"dedupe_key"`
			OccurredAt time.Time `json:"occurred_at"`
		}
		line = strings.TrimSpace(line)
		got, err := ParseLine([]byte(line))
		switch {
		case err != nil:
			if len(err.Error()) > 600 || strings.ContainsFunc(err.Error(), unicode.IsControl) {
				t.Errorf("the error is %q", err)
			}
		case !json.Valid([]byte(line)):
			t.Error("the line is accepted, and is not JSON")
		case json.Unmarshal([]byte(line), &want) != nil || strings.Count(line, `"headers"`) > 1: // json has no such form, or merges
		case got.Name != want.Name || string(got.Payload) != string(want.Payload) || got.Version != want.Version ||
			!maps.Equal(got.Headers, want.Headers) || got.DedupeKey != want.Key || !got.OccurredAt.Equal(want.OccurredAt):
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}
