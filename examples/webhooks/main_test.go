//go:build system || soak

package main

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/poll"
)

func TestCustomersGetTheirOwnOrders(t *testing.T) {
	logger, log := logtest.New()
	slog.SetDefault(logger)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	path := filepath.Join(t.TempDir(), "shop.db")
	go func() { ended <- run(ctx, listener, path, netip.MustParsePrefix("127.0.0.1/32")) }()
	post := func(path string, form url.Values) string {
		answer, err := http.PostForm("http://"+listener.Addr().String()+path, form)
		if err != nil {
			t.Fatal(err)
		}
		defer answer.Body.Close()
		body, _ := io.ReadAll(answer.Body)
		if answer.StatusCode != http.StatusOK {
			t.Fatalf("%s: %s: %s", path, answer.Status, body)
		}
		return strings.TrimSpace(string(body))
	}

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
	secret.Store(post("/endpoints", url.Values{"customer": {"acme"}, "url": {customers.URL}}))
	post("/endpoints", url.Values{"customer": {"acme"}, "url": {customers.URL + "/gone"}})

	post("/orders", url.Values{"customer": {"other"}})
	post("/orders", url.Values{"customer": {"acme"}})
	poll.Until(t, "an endpoint that is given up", func() bool { return len(log.Lines("given up")) > 0 })
	post("/orders", url.Values{"customer": {"acme"}})
	poll.Until(t, "two orders", func() bool { return accepted.Load() == 2 })
	stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
	if gone.Load() != 1 {
		t.Errorf("the disabled endpoint got %d requests, want only the first", gone.Load())
	}
}
