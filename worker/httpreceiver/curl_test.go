package httpreceiver_test

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill/worker/httpreceiver"
)

// These destinations work with curl, but not with the defaults of net/http.

func TestCharactersInTheURL(t *testing.T) {
	t.Parallel()
	arrived := make(chan string, 1)
	host := strings.TrimPrefix(serve(t, func(_ http.ResponseWriter, r *http.Request) {
		_, password, _ := r.BasicAuth()
		arrived <- password + " " + r.RequestURI
	}), "http://")
	for url, want := range map[string]string{
		"u:p^w|{[ä@HOST/a":     "p^w|{[ä /a",
		"u:100%@HOST/100%":     "100% /100%25",
		"u:p%40w@w@HOST?a=b@c": "p@w@w /?a=b@c",
		"HOST/a%2Fb|c/ü":       " /a%2Fb%7Cc/%C3%BC",
		"HOST/a b[1]?x=a b|%":  " /a%20b[1]?x=a%20b|%",
	} {
		send, err := httpreceiver.New(httpreceiver.Config{URL: "http://" + strings.Replace(url, "HOST", host, 1), Client: client(t)})
		if err == nil {
			err = send(t.Context(), delivery())
		}
		if err != nil {
			t.Errorf("%s: %v", url, err)
		} else if got := <-arrived; got != want {
			t.Errorf("%s arrives as %q, want %q", url, got, want)
		}
	}
}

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
