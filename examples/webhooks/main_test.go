//go:build system || soak

package main

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/sqlite"
)

type testBundle struct {
	*testing.T
	address string
	store   *sqlite.Store // as an operator opens it
}

func setup(t *testing.T) *testBundle {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "shop.db")
	st, err := sqlite.Open(t.Context(), path, waybill.NewRegistry("shop"))
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- run(t.Context(), listener, path, netip.MustParsePrefix("127.0.0.1/32")) }()
	t.Cleanup(func() {
		if err := errors.Join(<-ended, st.Close()); err != nil {
			t.Error(err)
		}
	})
	return &testBundle{t, listener.Addr().String(), st}
}

func (b *testBundle) post(path string, form url.Values) string {
	answer, err := http.PostForm("http://"+b.address+path, form)
	if err != nil {
		b.Fatal(err)
	}
	defer answer.Body.Close()
	body, _ := io.ReadAll(answer.Body)
	if answer.StatusCode != http.StatusOK {
		b.Fatalf("%s: %s: %s", path, answer.Status, body)
	}
	return strings.TrimSpace(string(body))
}

func (b *testBundle) exec(statement string) {
	if _, err := b.store.DB().ExecContext(b.Context(), statement); err != nil {
		b.Fatal(err)
	}
}

// await waits until exactly n deliveries have a status.
func (b *testBundle) await(n int, status waybill.Status) {
	b.Helper()
	poll.Until(b, fmt.Sprint(n, " deliveries to be ", status), func() bool {
		found, err := b.store.Deliveries(b.Context(), store.Filter{Status: status})
		return err == nil && len(found) == n
	})
}

// retry is "bridge retry --receiver webhooks --target 1".
func (b *testBundle) retry(status waybill.Status) {
	filter := store.Filter{Receiver: "webhooks", Target: "1", Status: status}
	if _, _, err := ops.Retry(b.Context(), b.store, filter, ops.Action{By: "test"}); err != nil {
		b.Fatal(err)
	}
}

var acme = url.Values{"customer": {"acme"}}

// addEndpoint adds one that rejects the first order, if asked to, and counts the orders that it accepts.
func (b *testBundle) addEndpoint(rejectsFirst bool) *atomic.Int64 {
	var accepted atomic.Int64
	endpoint := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); rejectsFirst && strings.Contains(string(body), `"id":1,`) {
			w.WriteHeader(http.StatusUnprocessableEntity)
			return
		}
		accepted.Add(1)
	}))
	b.Cleanup(endpoint.Close)
	b.post("/endpoints", url.Values{"customer": {"acme"}, "url": {endpoint.URL}})
	return &accepted
}

func TestOneRejectedOrderDoesNotStopTheOthers(t *testing.T) {
	b := setup(t)
	accepted := b.addEndpoint(true)
	b.post("/orders", acme)
	poll.Until(t, "the last attempt", func() bool {
		b.retry(waybill.Pending) // instead of waiting for three days
		failed, err := b.store.Deliveries(t.Context(), store.Filter{Status: waybill.Failed})
		return err == nil && len(failed) == 1
	})
	for range 3 {
		b.post("/orders", acme)
	}
	poll.Until(t, "the later orders", func() bool { return accepted.Load() == 3 })
}

func TestARetrySendsTheOrdersThatADisabledEndpointHasMissed(t *testing.T) {
	b := setup(t)
	accepted := b.addEndpoint(false)
	b.exec("UPDATE endpoints SET disabled_for = 'the customer has asked for it'")
	for range 3 {
		b.post("/orders", acme)
	}
	b.await(3, waybill.Failed)
	if accepted.Load() != 0 {
		t.Errorf("the disabled endpoint got %d requests", accepted.Load())
	}
	b.exec("UPDATE endpoints SET disabled_for = NULL")
	b.retry(waybill.Failed)
	b.await(3, waybill.Succeeded)
	if accepted.Load() != 3 {
		t.Errorf("the endpoint got %d orders, want 3", accepted.Load())
	}
}

func TestANewEndpointDoesNotGetTheOrdersOfADeletedOne(t *testing.T) {
	b := setup(t)
	b.addEndpoint(false)
	b.exec("UPDATE endpoints SET disabled_for = 'the customer has left'")
	b.post("/orders", acme)
	b.await(1, waybill.Failed)
	b.exec("DELETE FROM endpoints")
	accepted := b.addEndpoint(false)
	b.retry(waybill.Failed)
	poll.Until(t, "the retry to end", func() bool {
		found, err := b.store.Deliveries(b.Context(), store.Filter{})
		return err == nil && len(found) == 1 && (found[0].Status == waybill.Failed || found[0].Status == waybill.Succeeded)
	})
	if accepted.Load() != 0 {
		t.Errorf("the new endpoint got %d orders of the old one", accepted.Load())
	}

	filter := store.Filter{Receiver: "webhooks", Target: "1", Status: waybill.Failed}
	if dismissed, _, err := ops.Cancel(b.Context(), b.store, filter, ops.Action{By: "test"}); dismissed != 1 || err != nil {
		t.Errorf("the advised command has dismissed %d failures: %v", dismissed, err)
	}
}

func TestCustomersGetTheirOwnOrders(t *testing.T) {
	b := setup(t)
	var secret atomic.Value
	var accepted, gone atomic.Int64
	customers := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/gone" {
			gone.Add(1)
			w.WriteHeader(http.StatusGone)
			return
		}
		body, _ := io.ReadAll(r.Body)
		key, _ := base64.StdEncoding.DecodeString(strings.TrimPrefix(secret.Load().(string), "whsec_"))
		mac := hmac.New(sha256.New, key)
		fmt.Fprintf(mac, "%s.%s.%s", r.Header.Get("Webhook-Id"), r.Header.Get("Webhook-Timestamp"), body)
		isSigned := r.Header.Get("Webhook-Signature") == "v1,"+base64.StdEncoding.EncodeToString(mac.Sum(nil))
		if !isSigned || !strings.Contains(string(body), `"customer":"acme"`) {
			t.Errorf("got %s, signed: %t; want a signed order of acme", body, isSigned)
		}
		accepted.Add(1)
	}))
	defer customers.Close()
	secret.Store(b.post("/endpoints", url.Values{"customer": {"acme"}, "url": {customers.URL}}))
	b.post("/endpoints", url.Values{"customer": {"acme"}, "url": {customers.URL + "/gone"}})

	b.post("/orders", url.Values{"customer": {"other"}})
	b.post("/orders", acme)
	b.post("/orders", acme)
	b.await(2, waybill.Succeeded)
	b.await(2, waybill.Failed)
	if accepted.Load() != 2 || gone.Load() != 2 {
		t.Errorf("the endpoints got %d and %d requests, want one for each of the 2 orders", accepted.Load(), gone.Load())
	}
}
