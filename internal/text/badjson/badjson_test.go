package badjson

import (
	"encoding/json"
	"net/netip"
	"reflect"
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
	for payload, field := range map[string]string{
		`{"At":"4711"}`: "At", `{"Cents":4711.5}`: "Cents", `{"IP":"4711.1"}`: "IP", `{"Quoted":"x4711"}`: "Quoted",
		`{"Owed":{"ann4711":{"Cents":"1"}}}`: "Owed.*.Cents", `{"ByID":{"x4711":true}}`: "ByID.*",
	} {
		err := Explain(json.Unmarshal([]byte(payload), new(order)), []byte(payload), reflect.TypeFor[order]())
		if text := err.Error(); strings.Contains(text, "4711") || !strings.HasPrefix(text, "field "+field+": ") {
			t.Errorf("%s: %s", payload, text)
		}
	}
}
