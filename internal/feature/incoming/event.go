package incoming

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/text/badjson"
)

// rowOf converts a producer's values. Fire checks the rest.
func rowOf(given RawRow) (validRow, error) {
	if given.Size > MaxSize {
		return validRow{}, fmt.Errorf(TooLarge, given.Size)
	}
	// Such an event could forge an operator's action, or put any task into the queue of an outbox.
	if strings.HasPrefix(given.Name, stored.OwnPrefix) {
		return validRow{}, fmt.Errorf("names that begin with %q are Waybill's own: use another name", stored.OwnPrefix)
	}
	version, versionErr := versionOf(given.Version)
	headers, headersErr := headersOf(given.Headers)
	occurredAt, timeErr := TimeOf("occurred_at", given.OccurredAt)
	dueAt, dueErr := TimeOf("due_at", given.DueAt)
	event := waybill.Event{
		Name:          given.Name,
		Version:       version,
		Payload:       given.Payload,
		Headers:       headers,
		OccurredAt:    occurredAt,
		CorrelationID: given.CorrelationID,
	}
	envelope := waybill.Envelope{Event: event, DedupeKey: given.DedupeKey, DueAt: dueAt}
	envelope.WaitingSince, _ = TimeOf("inserted_at", given.InsertedAt) // an ORM can write its zero value there
	return validRow{given.ID, envelope}, errors.Join(versionErr, headersErr, timeErr, dueErr)
}

func versionOf(text string) (int, error) {
	if text == "" || text == "0" { // as in Fire
		return 1, nil
	}
	version, err := strconv.ParseInt(text, 10, 32)
	if err != nil || version < 1 {
		return 0, fmt.Errorf("version %.60q is not a whole number between 1 and %d", text, math.MaxInt32)
	}
	return int(version), nil
}

// headersOf keeps numbers and booleans as they are written. A null is an empty text.
func headersOf(text string) (map[string]string, error) {
	var values map[string]json.RawMessage
	switch {
	case text == "" || text == "[]": // PHP writes an empty object so
		return nil, nil
	case badjson.IsTwice([]byte(text)):
		return nil, errors.New("headers: " + badjson.Twice)
	case !utf8.ValidString(text) || json.Unmarshal([]byte(text), &values) != nil:
		return nil, errors.New(`the headers are not a JSON object: write them as in {"tenant": "7"}`)
	}
	headers := map[string]string{}
	for name, value := range values {
		if lower := strings.ToLower(name); strings.HasPrefix(lower, "waybill:") || strings.HasPrefix(lower, "waybill-") {
			return nil, fmt.Errorf("header %.60q is Waybill's own: use another name", name)
		}
		if value[0] == '{' || value[0] == '[' {
			return nil, fmt.Errorf("header %.60q is an object or a list: write it as text, or move it to the payload", name)
		}
		header := strings.TrimPrefix(string(value), "null")
		_ = json.Unmarshal(value, &header) // succeeds only for a string
		headers[name] = header
	}
	return headers, nil
}

// timeLayouts are ISO 8601 as databases, ORMs and the command date write it. Seconds can have a fraction.
var timeLayouts = []string{
	"2006-01-02T15:04:05Z07:00", "2006-01-02T15:04:05Z0700", "2006-01-02T15:04:05Z07", "2006-01-02T15:04:05",
	"2006-01-02T15:04:05 Z07:00", "2006-01-02T15:04:05 -0700", "2006-01-02T15:04Z07:00", "2006-01-02T15:04", time.DateOnly,
}

// goZone matches the end of a time.Time that modernc.org/sqlite has written, as in " +0100 CET m=+0.25".
var goZone = regexp.MustCompile(`( [+-]\d{4}) .+$`)

// The years 1973 to 5138 in seconds since 1970. Smaller numbers are more likely days, or a date without hyphens.
// Larger ones are more likely milliseconds.
const minSeconds, maxSeconds = 1e8, 1e11

// TimeOf reads the time in a column. Without an offset it is in UTC.
func TimeOf(column, text string) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	iso := strings.Replace(goZone.ReplaceAllString(text, "$1"), " ", "T", 1)
	for _, layout := range timeLayouts {
		if t, err := time.Parse(layout, iso); err == nil && t.UTC().Year() <= 9999 {
			return t.UTC().Truncate(time.Microsecond), nil
		}
	}
	if seconds, err := strconv.ParseFloat(text, 64); err == nil && seconds >= minSeconds && seconds < maxSeconds {
		return time.UnixMicro(int64(math.Round(seconds * 1e6))).UTC(), nil
	}
	return time.Time{}, fmt.Errorf("%s %.60q is not a time: write it as in 2030-01-31T12:00:00Z", column, text)
}
