package fire

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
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
		return Event{}, explainLine(line, err)
	}
	if rest := bytes.TrimSpace(line[decoder.InputOffset():]); len(rest) > 0 {
		return Event{}, fmt.Errorf("%.1q follows the event: write one event per line, without a comma", rest)
	}
	return fields.event()
}

func explainLine(line []byte, err error) error {
	if wrong, ok := errors.AsType[*json.SyntaxError](err); ok {
		return explainJSON("this", line, wrong)
	}
	if bytes.HasPrefix(line, []byte("[")) {
		return errors.New("an event cannot be a JSON array: write one event per line, as `jq -c '.[]'` does")
	}
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return errors.New("the JSON object is not complete: an event must be on one line, as `jq -c .` writes it")
	}
	if _, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return fmt.Errorf(`an event cannot be a JSON %s: write {"name": …, "payload": …}`, jsonKind(line))
	}
	return fmt.Errorf("%.80s: use name, payload, version, headers, dedupe_key, occurred_at and correlation_id",
		strings.TrimPrefix(err.Error(), "json: "))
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

// CheckPayload explains why a payload is not JSON. source names it in the error.
func CheckPayload(source string, payload []byte) error {
	if !utf8.Valid(payload) {
		return fmt.Errorf("%s: the payload is not UTF-8: convert it, or give a UTF-16 file as @FILE", source)
	}
	if wrong, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(payload, &struct{}{})); ok {
		return fmt.Errorf("%s: %w", source, explainJSON("the payload", payload, wrong))
	}
	return nil
}

// explainJSON gives the place of a mistake. It quotes one character, because payloads are private.
func explainJSON(what string, text []byte, wrong *json.SyntaxError) error {
	switch {
	case len(bytes.TrimSpace(text)) == 0:
		return fmt.Errorf("%s is not JSON: it is empty: write {}", what)
	case strings.Contains(wrong.Error(), "exceeded max depth"):
		return fmt.Errorf("%s is nested too deeply: the limit is 10,000 levels", what)
	case strings.Contains(wrong.Error(), "unexpected end"):
		return fmt.Errorf("%s is not JSON: it ends too early: close every quote and bracket", what)
	}
	at := max(0, wrong.Offset-firstOffset())
	for at > 0 && at < int64(len(text)) && !utf8.RuneStart(text[at]) { // Go 1.27 points to the character's last byte
		at--
	}
	before := text[:at]
	letter, _ := utf8.DecodeRune(text[len(before):])
	place := fmt.Sprintf("column %d", utf8.RuneCount(before[bytes.LastIndexByte(before, '\n')+1:])+1)
	if lines := bytes.Count(before, []byte("\n")); lines > 0 {
		place = fmt.Sprintf("line %d, %s", lines+1, place)
	}
	return fmt.Errorf("%s is not JSON: invalid character %q at %s: %s",
		what, letter, place, jsonAdvice(before, text[len(before):], wrong.Error()))
}

// firstOffset returns the Offset of a mistake in the first byte. It is 1, but 0 with GOEXPERIMENT=jsonv2.
func firstOffset() int64 {
	wrong, _ := errors.AsType[*json.SyntaxError](json.Unmarshal([]byte("?"), new(any)))
	return wrong.Offset
}

// jsonAdvice says how to correct the usual mistakes. cause is the text of package json.
func jsonAdvice(before, rest []byte, cause string) string {
	switch letter, _ := utf8.DecodeRune(rest); {
	case strings.Contains(cause, "in string"):
		return `in text, write a line break as \n, a tab as \t and a backslash as \\`
	case (letter == '}' || letter == ']') && bytes.HasSuffix(bytes.TrimSpace(before), []byte(",")):
		return "remove the comma before it"
	case letter == '\ufeff':
		return "remove the byte order mark, which only the beginning of a file may have"
	case letter == '#' || letter == '/':
		return "JSON has no comments, and text needs double quotes"
	case bytes.HasPrefix(rest, []byte("NaN")) || bytes.HasPrefix(rest, []byte("Infinity")): // Python writes them
		return "JSON has no NaN or Infinity: write null"
	case letter == '`':
		return "remove the backticks of Markdown"
	case strings.Contains(cause, "after top-level"):
		return "write only one value"
	case strings.Contains(cause, "in numeric"):
		return "write numbers like -0.5"
	case strings.Contains(cause, " after "):
		return "check the commas, colons and quotes before it"
	}
	return `put names and text into double quotes, as in {"id": "a"}; true, false and null need none`
}
