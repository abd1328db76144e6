package post

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
)

// answer serves a connection until it is closed.
func answer(conn net.Conn, status int) {
	defer conn.Close()
	requests := bufio.NewReader(conn)
	for {
		request, err := http.ReadRequest(requests)
		if err != nil {
			return
		}
		_, _ = io.Copy(io.Discard, request.Body)
		fmt.Fprintf(conn, "HTTP/1.1 %d\r\nContent-Length: 0\r\n\r\n", status)
	}
}

// With steady traffic no connection is ever idle for long. Even so, a host that gets another
// address must get the requests after a minute.
func TestHostThatMovesToAnotherAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		status, dials := http.StatusOK, 0 // of the server at the host's address
		transport := &transport{dial: func(context.Context, string, string) (net.Conn, error) {
			dials++
			near, far := net.Pipe()
			go answer(far, status)
			return near, nil
		}}
		sender, err := New(Config{URL: "http://crm.example/hook", Transport: transport})
		if err != nil {
			t.Fatal(err)
		}
		post := func() string {
			d := &waybill.Delivery{ID: 1, Event: &waybill.Event{Payload: []byte("{}")}}
			if _, err := sender.Send(t.Context(), d); err != nil {
				t.Fatal(err)
			}
			return d.Answer
		}

		for range 100 { // seconds
			post()
			time.Sleep(time.Second)
		}
		status = http.StatusAccepted // the host moves
		for range 60 {
			post()
			time.Sleep(time.Second)
		}
		for range 100 {
			if got := post(); got != "202 Accepted" {
				t.Fatalf("a minute later the old address answers %s", got)
			}
			time.Sleep(time.Second)
		}
		if dials > 5 {
			t.Errorf("%d connections in 260 seconds, want one for each minute", dials)
		}
		time.Sleep(time.Minute) // ends the idle connections; any other one fails the test
	})
}

// The error of a run is stored in the database and logged, so its length must not depend on
// the destination.
func TestHostileAnswersGiveShortErrors(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("x", 60<<10)
	endless := func(to io.Writer, text string) {
		for err := error(nil); err == nil; { // until the receiver closes the connection
			_, err = io.WriteString(to, text)
		}
	}
	for name, answer := range map[string]func(to io.Writer){
		"no HTTP":          func(to io.Writer) { io.WriteString(to, long+"\r\n\r\n") },
		"endless line":     func(to io.Writer) { endless(to, long) },
		"endless header":   func(to io.Writer) { endless(to, "HTTP/1.1 500 "+long) },
		"endless headers":  func(to io.Writer) { io.WriteString(to, "HTTP/1.1 500 no\r\n"); endless(to, "A: b\r\n") },
		"endless hints":    func(to io.Writer) { endless(to, "HTTP/1.1 103 Early Hints\r\nLink: "+long+"\r\n\r\n") },
		"long status text": func(to io.Writer) { io.WriteString(to, "HTTP/1.1 500 "+long+"\r\nContent-Length: 0\r\n\r\n") },
		"long redirect": func(to io.Writer) {
			io.WriteString(to, "HTTP/1.1 301 no\r\nContent-Length: 0\r\nLocation: http://"+long+"\r\n\r\n")
		},
		"endless body": func(to io.Writer) { io.WriteString(to, "HTTP/1.1 500 no\r\n\r\n"); endless(to, long) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			transport := &transport{dial: func(context.Context, string, string) (net.Conn, error) {
				near, far := net.Pipe()
				go func() {
					defer far.Close()
					if _, err := http.ReadRequest(bufio.NewReader(far)); err == nil {
						answer(far)
					}
				}()
				return near, nil
			}}
			sender, err := New(Config{URL: "http://crm.example/hook", Transport: transport})
			if err != nil {
				t.Fatal(err)
			}
			d := &waybill.Delivery{ID: 1, Event: &waybill.Event{}}
			if _, err := sender.Send(t.Context(), d); err == nil || len(err.Error()) > 1000 || len(d.Answer) > 400 || strings.Contains(err.Error(), `"x`) {
				t.Errorf("answer %.200q, error %.1200v", d.Answer, err)
			}
		})
	}
}

// A request cannot show this, because net/http never uses a proxy for a listener on loopback.
func TestOnlyTheSharedTransportUsesAProxy(t *testing.T) {
	t.Parallel()
	guarded := Guarded(func(string) error { return nil }, "", time.Second).(*transport)
	if guarded.latest().Proxy != nil || withNewConnections(guarded).(*http.Transport).Proxy != nil {
		t.Error("a guarded transport has a proxy")
	}
	if shared.(*transport).latest().Proxy == nil {
		t.Error("the shared transport has no proxy")
	}
}
