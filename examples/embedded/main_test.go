//go:build system || soak

package main

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/waybill-go/waybill/internal/test/poll"
)

// output is a log that can be read while it is written.
type output struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (o *output) Write(line []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(line)
}

func (o *output) count(part string) int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return strings.Count(o.text.String(), part)
}

func TestReceipts(t *testing.T) {
	var log output
	slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))
	listener, err := net.Listen("tcp", "localhost:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	path := filepath.Join(t.TempDir(), "shop.db")
	go func() { ended <- run(ctx, listener, path) }()

	for i := range 3 {
		email := url.QueryEscape(fmt.Sprintf("ada+%d@example.com", i))
		answer, err := http.Post(fmt.Sprintf("http://%s/orders?email=%s", listener.Addr(), email), "", nil)
		if err != nil {
			t.Fatal(err)
		}
		answer.Body.Close()
		if answer.StatusCode != http.StatusOK {
			t.Errorf("order %d: status %s", i, answer.Status)
		}
	}
	poll.Until(t, "three receipts", func() bool { return log.count("receipt sent") == 3 })
	stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
	if got := log.count("to=ada+1@example.com"); got != 1 {
		t.Errorf("%d receipts for the second order, want 1", got)
	}
}
