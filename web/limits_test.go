package web

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"mime/multipart"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/store"
)

// A cancel concerns what the user has searched for, and nothing else.
func TestCancelOnlyWhatMatches(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.fire(5, order)
		for form, want := range map[string]string{
			"q=status:succeeded": "succeeded deliveries cannot be cancelled",
			"":                   "the filter is empty",
			"q=":                 "the filter is empty",
		} {
			b.shows(b.post("oscar", "cancel", "reason=x&"+form), 400, want)
			b.shows(b.post("oscar", "api/cancel", "reason=x&"+form), 400, want)
		}
		if left := len(b.deliveries(store.Filter{Status: waybill.Pending})); left != 10 {
			t.Errorf("%d of 10 deliveries are left", left)
		}
		b.post("oscar", "cancel", "reason=x&q=receiver:crm.notify")
		if left := len(b.deliveries(store.Filter{Status: waybill.Pending})); left != 5 {
			t.Errorf("%d deliveries are left, want the 5 of the other receiver", left)
		}
	})
}

// Indented, a small payload could have a thousand times its size.
func TestHugePayloads(t *testing.T) {
	t.Parallel()
	deep := strings.Repeat("[", 1000) + strings.Repeat("1,", 20_000) + "1" + strings.Repeat("]", 1000)
	long := `"` + strings.Repeat("x", 20<<20) + `"`
	for _, payload := range []string{deep, long} {
		if shown := len(indented(json.RawMessage(payload))); shown > 2*shownPayload {
			t.Errorf("a payload of %d bytes takes %d bytes on its page", len(payload), shown)
		}
	}
	if got := indented(json.RawMessage(`{"a":[1]}`)); got != "{\n  \"a\": [\n    1\n  ]\n}" {
		t.Errorf("a small payload is shown as %s", got)
	}
}

// Forms are small, and no upload reaches the disk.
func TestHugeForms(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.shows(b.post("oscar", "retry", "reason="+strings.Repeat("x", maxForm)), 400, "the form cannot be read")
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	file, err := form.CreateFormFile("reason", "reason.txt")
	if err != nil {
		t.Fatal(err)
	}
	fmt.Fprint(file, strings.Repeat("x", 2*maxForm))
	form.Close()
	r := httptest.NewRequest(http.MethodPost, "/waybill/retry", &body)
	r.Header.Set("Content-Type", form.FormDataContentType())
	b.shows(b.send("oscar", r), 400, "the form cannot be read")
}

// A client that does not finish its form does not keep its connection.
func TestSlowForms(t *testing.T) {
	t.Parallel()
	read := make(chan time.Duration, 1)
	r := httptest.NewRequest(http.MethodPost, "/retry", strings.NewReader("a=b"))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if err := readForm(deadlines{httptest.NewRecorder(), read}, r); err != nil || r.Form.Get("a") != "b" {
		t.Errorf("the form is %v, %v", r.Form, err)
	}
	if limit := <-read; limit <= 0 || limit > timeout {
		t.Errorf("the form must arrive within %s, want %s", limit, timeout)
	}
}

// deadlines is a client whose first read deadline is noted.
type deadlines struct {
	*httptest.ResponseRecorder
	read chan time.Duration
}

func (d deadlines) SetReadDeadline(at time.Time) error {
	select {
	case d.read <- time.Until(at):
	default:
	}
	return nil
}

func TestSearchWords(t *testing.T) {
	t.Parallel()
	for text, want := range map[string][]string{
		`status:failed  error:"no answer"`: {"status:failed", "error:no answer"},
		`status:failed error:"no answer`:   {"status:failed", "error:no answer"},
		`a\b "c""d"`:                       {`a\b`, `c"d`},
	} {
		if diff := cmp.Diff(want, splitWords(text)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", text, diff)
		}
	}
	for _, key := range []string{"crm.notify", "with space", `x" receiver:victim event:"order.placed`, `back\slash`, `"`, `""a""`, hostile} {
		q, err := parseQuery(toReceiver(key), time.Now())
		if diff := cmp.Diff(store.Filter{Receiver: key}, q.Filter); err != nil || diff != "" {
			t.Errorf("%s: %v (-want +got):\n%s", toReceiver(key), err, diff)
		}
	}
	for _, text := range []string{"customer.id=7 status:failed", "customer.id=7 id=8", "customer.id=7 12"} { // a search must not leave out a word
		if q, err := parseQuery(text, time.Now()); err == nil {
			t.Errorf("%s searches for %+v, want an error", text, q)
		}
	}
	if q, err := parseQuery("since:1h customer.id=7", time.Unix(3600, 0)); err != nil || !q.search.Since.Equal(time.Unix(0, 0)) {
		t.Errorf("the search is %+v, %v", q.search, err)
	}
	for _, span := range []string{"0d", "0s", "-1h", "1x", ""} {
		if got, err := parseQuery("since:"+span, time.Now()); err == nil {
			t.Errorf("the time %q is %s, want an error", span, got.Since)
		}
	}
}

// Other sites can link to a page, but not load it unseen.
func TestOtherSitesCannotLoadPages(t *testing.T) {
	t.Parallel()
	b := setup(t)
	for kind, want := range map[string]int{"image": 403, "iframe": 403, "document": 200} {
		r := httptest.NewRequest(http.MethodGet, "/waybill/retry?q=status:failed", nil)
		r.Header.Set("Sec-Fetch-Site", "cross-site")
		r.Header.Set("Sec-Fetch-Dest", kind)
		b.shows(b.send("oscar", r), want)
	}
}

// The overview shows the receivers with most to do.
func TestManyReceivers(t *testing.T) {
	t.Parallel()
	reg := waybill.NewRegistry()
	for i := range 2000 {
		key := fmt.Sprintf("r%04d", i)
		reg.Add(waybill.Receiver{Key: key, Event: key, Run: func(context.Context, *waybill.Delivery) error { return nil }})
	}
	b := setup(t)
	b.config.Store = sqlitetest.Memory(t, reg)
	if _, err := b.config.Store.FireAll(t.Context(), waybill.Event{Name: "r1999", Payload: []byte("{}")}); err != nil {
		t.Fatal(err)
	}
	var err error
	if b.handler, err = New(b.config); err != nil {
		t.Fatal(err)
	}
	b.handler = http.StripPrefix("/waybill", b.handler)
	b.shows(b.get("rita", ""), 200, "r1999", "r0498", "1,500 more receivers have less to do")
}
