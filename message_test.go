package waybill_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/mutate"
)

func TestMessageAsJSON(t *testing.T) {
	t.Parallel()
	const want = `{"delivery_id":42,"claimed_by":"host:17:0badcafe","claimed_at":"2026-03-14T12:00:00.123457Z"}`
	message := waybill.Message{DeliveryID: 42, ClaimedBy: "host:17:0badcafe", ClaimedAt: noon}
	encoded, err := json.Marshal(message)
	if err != nil || string(encoded) != want {
		t.Errorf("encoded %s, %v; want %s", encoded, err, want)
	}
	var decoded waybill.Message
	if err := json.Unmarshal(encoded, &decoded); err != nil || !decoded.Equal(message) {
		t.Errorf("decoded %+v, %v; want %+v", decoded, err, message)
	}
}

func TestMessageEqualComparesTheWholeClaim(t *testing.T) {
	t.Parallel()
	message := waybill.Message{DeliveryID: 42, ClaimedBy: "relay", ClaimedAt: noon}
	for other, want := range map[waybill.Message]bool{
		{DeliveryID: 42, ClaimedBy: "relay", ClaimedAt: noon.In(time.FixedZone("", 3600))}: true,
		{DeliveryID: 43, ClaimedBy: "relay", ClaimedAt: noon}:                              false,
		{DeliveryID: 42, ClaimedBy: "other", ClaimedAt: noon}:                              false,
		{DeliveryID: 42, ClaimedBy: "relay", ClaimedAt: noon.Add(time.Microsecond)}:        false,
	} {
		if message.Equal(other) != want {
			t.Errorf("%+v equals %+v: %t, want %t", message, other, !want, want)
		}
	}
}

// TestIncompleteMessagesAreRefused because half a claim must never match a row.
func TestIncompleteMessagesAreRefused(t *testing.T) {
	t.Parallel()
	const at = `"2026-03-14T12:00:00.123457Z"`
	huge := strings.Repeat("x", 1<<20)
	for _, text := range []string{
		`42`, `null`, `{}`, `{"delivery_id":42}`,
		`{"claimed_by":"r","claimed_at":` + at + `}`,
		`{"delivery_id":42,"claimed_at":` + at + `}`,
		`{"delivery_id":42,"claimed_by":"r"}`,
		`{"delivery_id":42,"claimed_by":"r","claimed_at":null}`,
		`{"delivery_id":42,"claimed_by":"r","claimed_at":"2026-03-14"}`,
		`{"delivery_id":0,"claimed_by":"r","claimed_at":` + at + `}`,
		`{"delivery_id":-1,"claimed_by":"r","claimed_at":` + at + `}`,
		`{"delivery_id":"42","claimed_by":"r","claimed_at":` + at + `}`,
		`{"delivery_id":9223372036854775808,"claimed_by":"r","claimed_at":` + at + `}`,
		`{"delivery_id":42,"claimed_by":"r\u0000","claimed_at":` + at + `}`,
		`{"delivery_id":42,"claimed_by":"` + huge + `","claimed_at":` + at + `}`,
		`{"delivery_id":0,"claimed_by":"` + huge + `","claimed_at":` + at + `}`,
		`{"delivery_id":42,"claimed_by":"r","claimed_at":"` + huge + `"}`,
		`{"delivery_id":1` + strings.Repeat("0", 1<<20) + `,"claimed_by":"r","claimed_at":` + at + `}`,
	} {
		message := waybill.Message{DeliveryID: 7}
		if err := json.Unmarshal([]byte(text), &message); err == nil || message != (waybill.Message{DeliveryID: 7}) {
			t.Errorf("%.100s was decoded as %+v, %v; want an error", text, message, err)
		} else if len(err.Error()) > 500 { // workers log it
			t.Errorf("the error has %d bytes: %.100s…", len(err.Error()), err)
		}
	}
}

// FuzzMessage: whatever a queue delivers is refused, or it is a message that could match a
// row and that survives another encoding.
func FuzzMessage(f *testing.F) {
	mutate.Fuzz(f, 3000, []string{
		`{"delivery_id":42,"claimed_by":"host:17:0badcafe","claimed_at":"2026-03-14T12:00:00.123457Z"}`,
		`{"delivery_id":9223372036854775807,"claimed_by":"\u00fc","claimed_at":"9999-12-31T23:59:59.999999+23:59"}`,
		`{"delivery_id":1,"claimed_by":"\ud800","claimed_at":"0001-01-01T00:00:00.000000Z"}`,
		`{"Delivery_ID":1,"delivery_id":2,"claimed_by":"<&>","claimed_at":"0000-01-01T00:00:00.000001Z"}`,
		`{"delivery_id":1}`, `null`, `[]`, `{`, "\xff",
	}, func(t *testing.T, text string) {
		data := []byte(text)
		var message waybill.Message
		if json.Unmarshal(data, &message) != nil {
			return
		}
		if message.DeliveryID <= 0 || message.ClaimedBy == "" || message.ClaimedAt.IsZero() ||
			!utf8.ValidString(message.ClaimedBy) || strings.ContainsRune(message.ClaimedBy, 0) {
			t.Fatalf("%q was decoded as %+v, which matches no row", data, message)
		}
		encoded, err := json.Marshal(message)
		if err != nil {
			t.Fatalf("encode %+v: %v", message, err)
		}
		var again waybill.Message
		if err := json.Unmarshal(encoded, &again); err != nil || !again.Equal(message) {
			t.Fatalf("%q was decoded as %+v and then as %+v, %v", data, message, again, err)
		}
	})
}
