package web

import (
	"bytes"
	"encoding/json"
	"mime/multipart"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/waybill-go/waybill"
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

func TestParametersAreUnderstoodOrRefused(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.incident()
		for _, v := range views() {
			for _, prefix := range []string{"/waybill", "/waybill/api"} {
				b.shows(b.send("ada", httptest.NewRequest(v.method, prefix+strings.TrimSuffix(v.path, "{$}")+"?odd=1", nil)), 400, "there is no parameter", "odd")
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
		b.shows(b.postBody(retry, "application/json", `{"limit":2,"dry_run":false}`), 200, `"count":2`)
		if left := len(b.deliveries(store.Filter{Status: waybill.Failed})); left != 1 {
			t.Errorf("%d failed deliveries are left, want 1", left)
		}
	})
}
