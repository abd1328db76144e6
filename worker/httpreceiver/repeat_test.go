package httpreceiver_test

import (
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/waybill-go/waybill/worker/httpreceiver"
)

// The destination reads a request and closes its connection, and 20 connections are idle.
func TestAttemptRepeatsItsRequestOnce(t *testing.T) {
	t.Parallel()
	const idle = 20
	for _, closes := range []int64{1, 100} {
		var requests atomic.Int64
		all := make(chan struct{})
		config := httpreceiver.Config{Client: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: idle}}}
		defer config.Client.CloseIdleConnections()
		config.URL = serve(t, func(_ http.ResponseWriter, r *http.Request) {
			_, _ = io.ReadAll(r.Body)
			switch n := requests.Add(1); {
			case n == idle:
				close(all)
			case n > idle && n <= idle+closes:
				panic(http.ErrAbortHandler)
			}
			select {
			case <-all:
			case <-r.Context().Done():
			}
		})
		var opening sync.WaitGroup
		for range idle {
			opening.Go(func() { _ = run(t, config, delivery()) })
		}
		opening.Wait()
		err := run(t, config, delivery())
		if sent := requests.Load() - idle; sent != 2 || (err == nil) != (closes == 1) || err != nil && !strings.Contains(err.Error(), "without an answer") {
			t.Errorf("the destination closes %d connections: %d requests and the error %v", closes, sent, err)
		}
	}
}
