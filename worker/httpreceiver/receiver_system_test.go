//go:build system || soak

package httpreceiver_test

import (
	"bufio"
	"bytes"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill/worker/httpreceiver"
)

func TestLargeBodyIsNotReadToItsEnd(t *testing.T) {
	t.Parallel()
	at := serve(t, func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		w.WriteHeader(http.StatusBadGateway)
		chunk := bytes.Repeat([]byte("é"), 32<<10)
		for r.Context().Err() == nil { // ends when the connection does
			w.Write(chunk)
		}
	})
	d := delivery()
	if run(t, httpreceiver.Config{URL: at}, d) == nil || len(d.Answer) > 500 || !strings.HasSuffix(d.Answer, "é…") {
		t.Errorf("the answer is %q, want the beginning of the body", d.Answer)
	}
}

func TestUnreachableDestination(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	at := listener.Addr().String()
	listener.Close()
	err = run(t, httpreceiver.Config{URL: "http://ann:hunter2secret@" + at + "/hook?token=querysecret"}, delivery())
	if err == nil || !strings.HasPrefix(err.Error(), "POST http://"+at+"/…: dial tcp") || strings.Contains(err.Error(), "secret") {
		t.Errorf("the run returned %v", err)
	}
}

func TestServerThatNeverAnswers(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	err = run(t, httpreceiver.Config{URL: "http://ann:hunter2secret@" + listener.Addr().String() + "/hook", Timeout: 50 * time.Millisecond}, delivery())
	if err == nil || !strings.HasSuffix(err.Error(), "/…: no answer within 50ms") || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("the run returned %v", err)
	}
}

// TestSlowHeaders: each byte comes within any timeout between two reads, so only a limit
// for the whole request ends it.
func TestSlowHeaders(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		if _, err = http.ReadRequest(bufio.NewReader(conn)); err != nil {
			return
		}
		io.WriteString(conn, "HTTP/1.1 200 OK\r\nX-Slow: ")
		for err == nil {
			_, err = io.WriteString(conn, "x")
			time.Sleep(5 * time.Millisecond)
		}
	}()
	t.Cleanup(func() { listener.Close(); <-done })
	err = run(t, httpreceiver.Config{URL: "http://" + listener.Addr().String(), Timeout: 100 * time.Millisecond}, delivery())
	if err == nil || !strings.HasSuffix(err.Error(), "no answer within 100ms") {
		t.Errorf("the run returned %v, want no answer within 100ms", err)
	}
}
