package web

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"mime/multipart"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/store"
)

func (b *testBundle) postBody(path, contentType, body string) answer {
	r := httptest.NewRequest(http.MethodPost, "/waybill/"+path, strings.NewReader(body))
	r.Header.Set("Content-Type", contentType)
	return b.send("ada", r)
}

// postEachWay sends a form in the query and in each kind of body.
func (b *testBundle) postEachWay(path, form string) []answer {
	values, _ := url.ParseQuery(form)
	object, _ := json.Marshal(values)
	var body bytes.Buffer
	parts := multipart.NewWriter(&body)
	for name := range values {
		for _, value := range values[name] {
			parts.WriteField(name, value)
		}
	}
	parts.Close()
	return []answer{
		b.post("ada", path+"?"+form, ""), b.post("ada", path, form), b.post("ada", path, string(object)),
		b.postBody(path, "application/json; charset=utf-8", string(object)), b.postBody(path, parts.FormDataContentType(), body.String()),
	}
}

func TestPagesSayWhichParametersTheyIgnore(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.incident()
		for page, ignored := range map[string]string{
			"?utm_source=chat":           "utm_source",
			"?from=now-1h&orgId=1":       "from, orgId",
			"schedules?receiver=unknown": "receiver", // another page would look it up
			"deliveries?fbclid=x":        "fbclid",
			"errors?%3Cb%3E=1":           "<b>",
		} {
			b.shows(b.get("ada", page), 200, "ignored", "know: "+ignored)
		}
		if got := b.get("ada", "?range=1h"); strings.Contains(got.body, "ignored") {
			t.Error("the overview says that it has ignored its own parameter")
		}
	})
}

func TestParametersAreUnderstoodOrRefused(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.incident()
		for _, v := range views() {
			for _, prefix := range []string{"/waybill", "/waybill/api"} {
				got := b.send("ada", httptest.NewRequest(v.method, prefix+strings.TrimSuffix(v.path, "{$}")+"?odd=1", nil))
				if prefix == "/waybill/api" || v.action != nil || v.method != "GET" {
					b.shows(got, 400, "there is no parameter", "odd")
				} else if strings.Contains(got.body, "there is no parameter") {
					t.Errorf("the page %s refuses a foreign parameter", v.path)
				}
			}
		}
		for request, want := range map[string]string{
			"prune?older_thn=365d":                              "older_than",
			"prune?keep=":                                       "keep is empty",
			"prune?keep=1s&keep=365d":                           "keep has several values",
			"prune?keep=1s&older_than=365d":                     "remove one",
			"prune?keep=1s&limit=0":                             "limit=0",
			"prune?keep=1s&receiver=crm.notify":                 "there is no parameter",
			"retry?q=status:failed&receiver=":                   "receiver is empty",
			"retry?q=status:failed&id=":                         "id is empty",
			"retry?q=status:failed&dry_run":                     "dry_run is empty",
			"retry?q=status:failed&dry_run=ture":                "dry_run=ture",
			"retry?q=status:failed&lane=default":                "name a receiver of that lane",
			"retry?q=status:failed+status:succeeded":            "exclude each other",
			"retry?q=receiver:crm.notify&receiver=mail.receipt": "exclude each other",
			`cancel?q=status:failed+error:""`:                   "has no value",
			"pause?lane=cmr&receiver=crm.notify&dry_run=1":      "not in cmr",
			"retry?receiver=crm.notify&set=x":                   "set is damaged",
			"retry?receiver=crm.notify&last=2000-01-01":         "need cause",
			"retry?id=1&cause=x":                                "leave out id",
			"replay?since=1h":                                   "name a receiver",
			"replay?event=1&all_receivers=no":                   "name a receiver",
			"replay?all_receivers=1&reopen=1":                   "select events",
			"cancel?receiver=a%00":                              "not text",
			"pause?lane=crm&for=soon&dry_run=1":                 "for=soon",
		} {
			path, form, _ := strings.Cut(request, "?")
			for _, got := range b.postEachWay("api/"+path, form+"&reason=x") {
				b.shows(got, 400, `{"error":`, want)
			}
		}
		const retry = "api/retry?reason=x&q=status:failed"
		for _, body := range []string{
			`{"id":[]}`, `{"id":null}`, `{"id":[[1]]}`, `{"filter":{"id":1}}`, `{"dry_run":true,"dry_run":false}`, `{}{"dry_run":true}`, `[1]`, `{"limit":1`,
			`{"q":"status:succeeded"}`,
		} {
			b.shows(b.postBody(retry, "application/json", body), 400, `{"error":`)
		}
		b.shows(b.postBody(retry, "text/plain", "dry_run=true"), 400, "Content-Type")
		b.shows(b.postBody(retry, "", "dry_run=true"), 400, "Content-Type")
		for _, page := range []string{"deliveries?before=x", "deliveries?q=%zz", "deliveries?q=a;b", "deliveries?q=1+status:failed", "errors?receiver=crm", "event/1?payload=maybe"} {
			b.shows(b.get("ada", page), 400)
		}
		if got := b.get("ada", "api/event/1?payload=false"); got.status != 200 || strings.Contains(got.body, "4111-1111") {
			t.Errorf("payload=false: %+v", got)
		}
		for _, request := range []string{"retry?receiver=crm.notify&lane=crm", "cancel?q=status:failed", "prune?older_than=1+min"} {
			path, form, _ := strings.Cut(request, "?")
			for _, got := range b.postEachWay("api/"+path, form+"&dry_run=true&reason=x") {
				b.shows(got, 200, `"count":3`)
			}
		}
		if did := b.records(); did != nil || len(b.deliveries(store.Filter{Status: waybill.Failed})) != 3 {
			t.Errorf("refused requests and dry runs did %v", did)
		}
		b.shows(b.postBody(retry, "application/json", `{"limit":2,"dry_run":false,"all":true}`), 200, `"count":2`)
		if left := len(b.deliveries(store.Filter{Status: waybill.Failed})); left != 1 {
			t.Errorf("%d failed deliveries are left, want 1", left)
		}
	})
}

// A cancel concerns what the user has searched for, and nothing else.
func TestCancelOnlyWhatMatches(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.fire(5, order)
		for form, want := range map[string]string{
			"q=status:succeeded&all=true": "succeeded deliveries cannot be cancelled",
			"":                            "the filter is empty",
			"q=":                          "the filter is empty",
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
		if shown := len(formatPayload(json.RawMessage(payload))); shown > 2*shownPayload {
			t.Errorf("a payload of %d bytes takes %d bytes on its page", len(payload), shown)
		}
	}
	if got := formatPayload(json.RawMessage(`{"a":[1]}`)); got != "{\n  \"a\": [\n    1\n  ]\n}" {
		t.Errorf("a small payload is shown as %s", got)
	}
}

// Forms are small, and no upload reaches the disk.
func TestHugeForms(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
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
	})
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

// deadlines is a client whose first read deadline is recorded.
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
	bubble.Test(t, func(t *testing.T) {
		b := setup(t)
		for kind, want := range map[string]int{"image": 403, "iframe": 403, "document": 200} {
			r := httptest.NewRequest(http.MethodGet, "/waybill/retry?q=status:failed", nil)
			r.Header.Set("Sec-Fetch-Site", "cross-site")
			r.Header.Set("Sec-Fetch-Dest", kind)
			b.shows(b.send("oscar", r), want)
		}
	})
}

// The overview shows the receivers with most to do.
func TestManyReceivers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		reg := waybill.NewRegistry("shop")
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
		b.shows(b.get("rita", ""), 200, "r1999", "r0498", "1,500 less busy receivers")
	})
}
