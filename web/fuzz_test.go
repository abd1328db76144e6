package web

import (
	"encoding/json"
	"net/url"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/waybill-go/waybill/internal/test/mutate"
)

// A search is refused or narrows the list. The link to any receiver finds that receiver.
func FuzzSearch(f *testing.F) {
	mutate.Fuzz(f, 2000, []string{`status:failed error:"no ""answer""" since:1h event:7`, "order.id=4 since:09:30", "12"}, func(t *testing.T, text string) {
		now := time.Date(2026, 3, 4, 0, 0, 0, 0, time.UTC)
		q, err := parseQuery(text, now)
		filter, _ := json.Marshal(q.Filter)
		if err == nil && strings.TrimSpace(text) != "" && q.id == 0 && q.search == nil && string(filter) == "{}" {
			t.Error("the search selects everything")
		}
		if q, err = parseQuery(toReceiver(text), now); text != "" && utf8.ValidString(text) && (err != nil || q.Receiver != text) {
			t.Errorf("the receiver is %q, %v", q.Receiver, err)
		}
	})
}

// A body is refused, or none of its fields is lost.
func FuzzJSONBody(f *testing.F) {
	mutate.Fuzz(f, 2000, []string{`{"id":[1,"2"],"dry_run":true,"q":null,"limit":1e3}`, `{"a":{"b":[]}}`}, func(t *testing.T, body string) {
		form := url.Values{}
		if addBody(form, "application/json", []byte(body)) != nil {
			return
		}
		var fields map[string]json.RawMessage
		if err := json.Unmarshal([]byte(body), &fields); err != nil || len(fields) != len(form) {
			t.Errorf("the form is %q, want %d fields, %v", form, len(fields), err)
		}
	})
}
