package fire

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/waybill-go/waybill/internal/text/parse"
)

// lineFields are the fields of a line, before their values are read.
type lineFields struct {
	Name          json.RawMessage `json:"name"`
	Payload       json.RawMessage `json:"payload"`
	Version       json.RawMessage `json:"version"`
	Headers       json.RawMessage `json:"headers"`
	DedupeKey     json.RawMessage `json:"dedupe_key"`
	OccurredAt    json.RawMessage `json:"occurred_at"`
	CorrelationID json.RawMessage `json:"correlation_id"`
}

// ParseLine reads one line of JSON Lines. The event does not refer to the line's bytes.
func ParseLine(line []byte) (Event, error) {
	var fields lineFields
	decoder := json.NewDecoder(bytes.NewReader(line))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&fields); err != nil {
		return Event{}, fmt.Errorf("%.120s: write one JSON object per line, as `jq -c` does, with name and payload, and optionally "+
			"version, headers, dedupe_key, occurred_at and correlation_id", strings.TrimPrefix(err.Error(), "json: "))
	}
	if rest := bytes.TrimSpace(line[decoder.InputOffset():]); len(rest) > 0 {
		return Event{}, fmt.Errorf("%.1q follows the event: write one event per line, without a comma", rest)
	}
	return fields.event()
}

func (f *lineFields) event() (event Event, err error) {
	text := func(name string, value json.RawMessage) string {
		text, wrong := scalarText(name, value)
		err = cmp.Or(err, wrong)
		return text
	}
	event.Name = text("name", f.Name)
	event.Payload = f.Payload
	event.DedupeKey = text("dedupe_key", f.DedupeKey)
	event.CorrelationID = text("correlation_id", f.CorrelationID)
	version, occurred := text("version", f.Version), text("occurred_at", f.OccurredAt)
	switch {
	case err != nil:
		return event, err
	case event.Name == "" || event.Payload == nil:
		return event, errors.New("name and payload are required")
	case jsonKind(f.Name) != "string":
		return event, fmt.Errorf("name cannot be a JSON %s: put it into double quotes", jsonKind(f.Name))
	case jsonKind(f.OccurredAt) == "number":
		return event, errors.New(`occurred_at is a number, which has no unit: write a time such as "2026-12-31T23:59:59Z"`)
	}
	if version != "" {
		if event.Version, err = parse.Int(version); err != nil {
			return event, fmt.Errorf("version %.40q: %w", version, err)
		}
	}
	if occurred != "" {
		if event.OccurredAt, err = parse.Time(occurred); err != nil {
			return event, fmt.Errorf("occurred_at %.40q: %w", occurred, err)
		}
	}
	event.Headers, err = lineHeaders(f.Headers)
	return event, err
}

func lineHeaders(object json.RawMessage) (headers map[string]string, err error) {
	if jsonKind(object) == "null" || string(object) == "[]" { // PHP writes an empty object this way
		return nil, nil
	}
	var values map[string]json.RawMessage
	if json.Unmarshal(object, &values) != nil {
		return nil, fmt.Errorf(`headers cannot be a JSON %s: write {"name": "value"}`, jsonKind(object))
	}
	headers = make(map[string]string, len(values))
	for name, value := range values {
		if jsonKind(value) == "boolean" {
			headers[name] = string(value)
		} else if headers[name], err = scalarText(fmt.Sprintf("header %.40q", name), value); err != nil {
			return nil, err
		}
	}
	return headers, checkEscapes("the name of a header", object)
}

// scalarText returns a string, or a number as it is written, because databases export ids that way.
func scalarText(name string, value json.RawMessage) (text string, err error) {
	switch kind := jsonKind(value); kind {
	case "null":
		return "", nil
	case "number":
		return string(value), nil
	case "string":
		err = json.Unmarshal(value, &text)
		return text, cmp.Or(err, checkEscapes(name, value))
	default:
		return "", fmt.Errorf("%s cannot be a JSON %s: write text in double quotes", name, kind)
	}
}

// jsonEscape matches a surrogate pair, half of one, or the start of another escape.
var jsonEscape = regexp.MustCompile(`\\(?i:ud[89ab]..\\ud[c-f]..|(ud[89a-f]..)|.)`)

// checkEscapes refuses what package json replaces by U+FFFD, because different keys would become
// equal. Python writes such escapes for bytes that are not UTF-8.
func checkEscapes(name string, text []byte) error {
	for at := jsonEscape.FindSubmatchIndex(text); at != nil; at = jsonEscape.FindSubmatchIndex(text) {
		if at[2] >= 0 {
			return fmt.Errorf("%s has %s, which is not a character: correct the encoding of its source",
				name, text[at[0]:at[1]])
		}
		text = text[at[1]:]
	}
	return nil
}

// jsonKind returns the type of a valid value. A missing one is null.
func jsonKind(value []byte) string {
	if len(value) == 0 {
		return "null"
	}
	switch value[0] {
	case 'n':
		return "null"
	case 't', 'f':
		return "boolean"
	case '"':
		return "string"
	case '[':
		return "array"
	case '{':
		return "object"
	}
	return "number"
}

// CheckPayload refuses a payload that is not JSON. source names it in the error.
func CheckPayload(source string, payload []byte) error {
	if !utf8.Valid(payload) {
		return fmt.Errorf("%s: the payload is not UTF-8: convert it, or give a UTF-16 file as @FILE", source)
	}
	if wrong, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(payload, &struct{}{})); ok {
		return fmt.Errorf("%s: the payload is not JSON: %w: correct it near byte %d", source, wrong, wrong.Offset)
	}
	return nil
}
