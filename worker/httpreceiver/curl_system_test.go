//go:build system || soak

package httpreceiver_test

import (
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/waybill-go/waybill/worker/httpreceiver"
)

func TestAnswerBeforeThePayloadWasRead(t *testing.T) {
	t.Parallel()
	d := delivery()
	d.Event.Payload = make([]byte, 32<<20) // more than the buffers of a connection
	arrived := make(chan int64, 1)
	url := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		conn, buffered, _ := w.(http.Hijacker).Hijack()
		defer conn.Close()
		io.WriteString(conn, "HTTP/1.1 202 Accepted\r\nContent-Length: 0\r\n\r\n")
		time.Sleep(300 * time.Millisecond) // a slow destination
		n, _ := io.CopyN(io.Discard, buffered, int64(len(d.Event.Payload)))
		arrived <- n
	})
	if err := run(t, httpreceiver.Config{URL: url}, d); err != nil {
		t.Error(err)
	}
	if got := <-arrived; got != int64(len(d.Event.Payload)) {
		t.Errorf("%d of %d bytes arrived", got, len(d.Event.Payload))
	}
}
