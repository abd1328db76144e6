package web

import (
	"encoding/json"
	"net/url"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/waybill-go/waybill/internal/test/mutate"
	"github.com/waybill-go/waybill/ops"
)

// A search is refused or narrows the list. The link to any receiver finds that receiver.
func FuzzSearch(f *testing.F) {
	mutate.Fuzz(f, 2000, []string{`status:failed error:"no ""answer""" since:1h event:7`, "order.id=4 since:09:30", "12"}, func(t *testing.T, text string) {
		now := time.Date(2026, 3, 4, 0, 0, 0, 0, time.UTC)
		q, err := parseQuery(text, now)
		filter, _ := json.Marshal(q.Filter)
		if err == nil && strings.TrimSpace(text) != "" && q.id == 0 && q.search == nil && q.plain == "" && string(filter) == "{}" {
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

// The set of a form is refused, or it is printed and read again without a change.
func FuzzSet(f *testing.F) {
	const ofNineRetries, ofAPrune = "eJzacuPOjbX3NrIdO970jpXtXe_dF8JMJJKAAAAA__9E3yaG", "eJy6svbio7X3NrI1zLqwlBcQAAD__z9rCBM"
	mutate.Fuzz(f, 500, []string{ofNineRetries, ofAPrune}, func(t *testing.T, text string) {
		set, err := ops.ParseSet(text)
		if err != nil {
			return
		}
		if again, err := ops.ParseSet(set.String()); err != nil || again.String() != set.String() {
			t.Errorf("the set %s becomes %v, %v", set, again, err)
		}
	})
}

// A line of a users file is refused, or gives only the rights that it names.
func FuzzUser(f *testing.F) {
	const hash = "$2b$04$abcdefghijklmnopqrstuuyvPXIbu7xe6/CED2DzX8z6Si09MlzlW"
	mutate.Fuzz(f, 1000, []string{"ann:operate+payloads:" + hash, "jörg:read:" + hash}, func(t *testing.T, line string) {
		l := &login{accounts: map[string]account{}}
		if _, err := l.add(line); (err == nil) != (len(l.accounts) == 1) {
			t.Errorf("%d users, %v", len(l.accounts), err)
		}
		for name, user := range l.accounts {
			rights := user.Role.String()
			if user.Payloads {
				rights += "+payloads"
			}
			if !strings.HasPrefix(line, name+":"+rights+":") {
				t.Errorf("%s has the rights %s", name, rights)
			}
		}
	})
}
