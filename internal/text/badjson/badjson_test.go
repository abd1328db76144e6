package badjson

import (
	"encoding/json"
	"net/netip"
	"strings"
	"testing"
	"time"
)

func TestExplainQuotesNoValue(t *testing.T) {
	t.Parallel()
	type order struct {
		At     time.Time
		Cents  int
		IP     netip.Addr
		Quoted int `json:",string"`
		Owed   map[string]struct{ Cents int }
		ByID   map[int]bool
	}
	for _, payload := range []string{
		`{"At":"4711"}`, `{"Cents":4711.5}`, `{"IP":"4711.1"}`, `{"Quoted":"x4711"}`,
		`{"Owed":{"ann4711":{"Cents":"1"}}}`, `{"ByID":{"x4711":true}}`,
	} {
		err := Explain(json.Unmarshal([]byte(payload), new(order)), []byte(payload))
		if text := err.Error(); strings.Contains(text, "4711") {
			t.Errorf("%s: %s", payload, text)
		}
	}
}
