package httpreceiver_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/worker/httpreceiver"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// client returns a client that closes its connections after the test.
func client(t *testing.T) *http.Client {
	transport := &http.Transport{}
	if bubble.Inside(t) {
		transport.DialContext = bubble.Dial
	}
	t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport}
}

func serve(t *testing.T, handler http.HandlerFunc) string {
	server := httptest.NewUnstartedServer(handler)
	if bubble.Inside(t) {
		server.Listener.Close()
		server.Listener = bubble.Listen()
	}
	server.Start()
	t.Cleanup(server.Close)
	return server.URL
}

// delivery returns a delivery with a payload that encoding/json would change.
func delivery() *waybill.Delivery {
	return &waybill.Delivery{
		ID: 42, Receiver: "crm.sync", Attempt: 3, MaxAttempts: 5, Lease: time.Minute,
		Event: &waybill.Event{ID: 7, Name: "order.placed", Version: 2, CorrelationID: "réq 1", Payload: []byte(`{ "a" : 12345678901234567890, "b":"<&\u00e9é>" }` + "\n")},
	}
}

func run(t *testing.T, config httpreceiver.Config, d *waybill.Delivery) error {
	t.Helper()
	if config.Client == nil {
		config.Client = client(t)
	}
	receive, err := httpreceiver.New(config)
	if err != nil {
		t.Fatalf("New: %v", err)
	}
	return receive(context.Background(), d)
}

func TestRequestCarriesThePayloadAndDescribesTheDelivery(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var got *http.Request
		var body []byte
		at := serve(t, func(w http.ResponseWriter, r *http.Request) {
			got = r
			body, _ = io.ReadAll(r.Body)
			w.WriteHeader(http.StatusAccepted)
		})
		d := delivery()
		d.Target = "tenant 5/ü%\n"
		withUser := strings.Replace(at, "http://", "http://ann:hunter2secret@", 1) + "/hooks?source=waybill#top"
		err := run(t, httpreceiver.Config{
			URL: withUser, Method: "put",
			Headers: map[string]string{"x-tenant": " blue ", "content-type": "application/cloudevents+json", "Host": "crm.example"},
		}, d)
		if err != nil {
			t.Fatalf("the run returned %v", err)
		}
		if !bytes.Equal(body, d.Event.Payload) {
			t.Errorf("body = %q, want the payload %q", body, d.Event.Payload)
		}
		if got.Method != "PUT" || got.RequestURI != "/hooks?source=waybill" || got.Host != "crm.example" {
			t.Errorf("request = %s %s to %s", got.Method, got.RequestURI, got.Host)
		}
		want := map[string]string{
			"Content-Type": "application/cloudevents+json", "Idempotency-Key": d.IdempotencyKey(), "Waybill-Delivery-Id": "42",
			"Waybill-Event": "order.placed", "Waybill-Event-Id": "7", "Waybill-Attempt": "3",
			"Waybill-Event-Version": "2", "Waybill-Correlation-Id": "r%C3%A9q 1",
			"Waybill-Receiver": "crm.sync", "Waybill-Target": "tenant 5/%C3%BC%25%0A", "X-Tenant": "blue",
		}
		for name, value := range want {
			if got.Header.Get(name) != value {
				t.Errorf("%s = %q, want %q", name, got.Header.Get(name), value)
			}
		}
		if back, err := url.PathUnescape(got.Header.Get("Waybill-Target")); err != nil || back != d.Target {
			t.Errorf("the decoded target is %q, %v", back, err)
		}
		if user, password, ok := got.BasicAuth(); !ok || user != "ann" || password != "hunter2secret" {
			t.Errorf("basic authentication = %q, %q, %t", user, password, ok)
		}
	})
}

// TestHeadersOfTheEvent: an event can come from anywhere, so its headers change nothing that the
// receiver or the connection needs.
func TestHeadersOfTheEvent(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var got *http.Request
		var body []byte
		at := serve(t, func(_ http.ResponseWriter, r *http.Request) {
			got = r
			body, _ = io.ReadAll(r.Body)
		})
		d := delivery()
		d.Event.Headers = map[string]string{"traceparent": "00-a-b-01", "Tracestate": "x=1", "tenant": "blue", "städte": "x", "a b": "x", "": "x"}
		for _, name := range []string{
			"X-Api-Key", "X-User-Email", "baggage", "X-Token", "Content-Type", "User-Agent", "Host", "Authorization", "cookie", "proxy-authorization", "content-length", "CONNECTION",
			"transfer-encoding", "te", "trailer", "upgrade", "expect", "content-encoding", "idempotency-key", "waybill-event", "Waybill-Other",
		} {
			d.Event.Headers[name] = "hostile"
		}
		d.Event.Headers["X-Injected"] = "a\r\nX-Admin: yes"
		named := []string{"TENANT", "X-Token", "X-Injected"}
		if err := run(t, httpreceiver.Config{URL: at, Headers: map[string]string{"x-token": "configured"}, ForwardHeaders: named}, d); err != nil {
			t.Fatalf("the run returned %v", err)
		}
		for name, want := range map[string]string{
			"Traceparent": "00-a-b-01", "Tracestate": "x=1", "Tenant": "blue", "X-Token": "configured", "Waybill-Event": "order.placed",
			"Content-Type": "application/json", "User-Agent": "waybill", "Idempotency-Key": d.IdempotencyKey(), "X-Injected": "", "X-Admin": "",
		} {
			if got.Header.Get(name) != want {
				t.Errorf("%s = %q, want %q", name, got.Header.Get(name), want)
			}
		}
		for name, values := range got.Header {
			if values[0] == "hostile" {
				t.Errorf("the header %s of the event was sent", name)
			}
		}
		if got.Host == "hostile" || !bytes.Equal(body, d.Event.Payload) {
			t.Errorf("the host is %q and the body is %q", got.Host, body)
		}
	})
}

func TestDefaults(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var got *http.Request
		at := serve(t, func(_ http.ResponseWriter, r *http.Request) { got = r })
		if err := run(t, httpreceiver.Config{URL: at}, delivery()); err != nil {
			t.Fatalf("the run returned %v", err)
		}
		if got.Method != "POST" || got.Header.Get("Content-Type") != "application/json" || got.Header.Get("Accept") != "*/*" {
			t.Errorf("request = %s with the headers %v", got.Method, got.Header)
		}
		if _, ok := got.Header["Waybill-Target"]; ok {
			t.Error("a delivery without a target has a Waybill-Target")
		}
	})
}

// TestAnswerDecidesTheOutcome: an error is retried after the backoff, unless it is
// permanent or defers.
func TestAnswerDecidesTheOutcome(t *testing.T) {
	t.Parallel()
	date := time.Date(2020, 1, 1, 12, 0, 0, 0, time.UTC) // the destination's clock is years behind
	answers := []struct {
		name      string
		status    int
		header    map[string]string
		body      string
		permanent bool
		deferred  time.Duration
		want      string // in the error; no error if empty
	}{
		{name: "200", status: 200},
		{name: "204", status: 204},
		{name: "299", status: 299},
		{name: "410", status: 410, body: "no such hook", permanent: true, want: "410 Gone (answer "},
		{name: "500", status: 500, body: " <p>\n\toops\x00 </p> ", want: "500 Internal Server Error (answer "},
		{name: "404", status: 404, want: "404 Not Found"},
		{name: "429 in seconds", status: 429, header: map[string]string{"Retry-After": "30"}, deferred: 30 * time.Second,
			want: "429 Too Many Requests: deferred for 30s"},
		{name: "503 with a date", status: 503, deferred: 90 * time.Second, want: "503",
			header: map[string]string{"Retry-After": date.Add(90 * time.Second).Format(http.TimeFormat), "Date": date.Format(http.TimeFormat)}},
		{name: "503 with a date in the past", status: 503, deferred: time.Second, want: "503",
			header: map[string]string{"Retry-After": date.Add(-time.Hour).Format(http.TimeFormat), "Date": date.Format(http.TimeFormat)}},
		{name: "429 with zero seconds", status: 429, header: map[string]string{"Retry-After": "0"}, deferred: time.Second, want: "429"},
		{name: "429 with too many seconds", status: 429, header: map[string]string{"Retry-After": "99999999999999999999"}, deferred: 24 * time.Hour, want: "429"},
		{name: "429 without Retry-After", status: 429, want: "429"},
		{name: "429 with a fraction", status: 429, header: map[string]string{"Retry-After": "2.5"}, deferred: 2500 * time.Millisecond, want: "429"},
		{name: "500 with Retry-After", status: 500, header: map[string]string{"Retry-After": "30"}, want: "500"},
		{name: "redirect", status: 308, header: map[string]string{"Location": "https://bob:topsecret@new.example/hook?key=alsosecret"},
			want: "308 Permanent Redirect (not followed: a redirect to https://new.example/…)"},
	}
	for _, value := range []string{"NaN", "inf", "+Infinity", "1e9", "0x10", "-1", "true", "soon", "१२"} {
		answers = append(answers, answers[11])
		last := &answers[len(answers)-1]
		last.name, last.header = "429 with Retry-After "+value, map[string]string{"Retry-After": value}
	}
	for _, c := range answers {
		bubble.Run(t, c.name, func(t *testing.T) {
			at := serve(t, func(w http.ResponseWriter, _ *http.Request) {
				for name, value := range c.header {
					w.Header().Set(name, value)
				}
				w.WriteHeader(c.status)
				io.WriteString(w, c.body)
			})
			d := delivery()
			err := run(t, httpreceiver.Config{URL: at + "/hook?token=querysecret"}, d)
			if want := fmt.Sprintf("%d %s", c.status, http.StatusText(c.status)); !strings.HasPrefix(d.Answer, strings.TrimSpace(want)) {
				t.Errorf("the answer is %q, want %q", d.Answer, want)
			}
			if c.want == "" {
				if err != nil {
					t.Errorf("the run returned %v", err)
				}
				return
			}
			if err == nil || !strings.Contains(err.Error(), c.want) || !strings.HasPrefix(err.Error(), "POST "+at+"/…: ") || strings.Contains(err.Error(), "secret") {
				t.Errorf("the run returned %v, want %q and no secret", err, c.want)
			}
			if waybill.IsPermanent(err) != c.permanent {
				t.Errorf("%v: permanent is %t, want %t", err, !c.permanent, c.permanent)
			}
			var retry interface{ Retry() (time.Duration, bool) }
			var wait time.Duration
			if errors.As(err, &retry) {
				wait, _ = retry.Retry()
			}
			if wait != c.deferred {
				t.Errorf("deferred for %s, want %s", wait, c.deferred)
			}
		})
	}
}

func TestRedirectsAreNotFollowed(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		followed := make(chan string, 1)
		at := serve(t, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/new" {
				followed <- r.Method
				return
			}
			http.Redirect(w, r, "/new", http.StatusTemporaryRedirect)
		})
		err := run(t, httpreceiver.Config{URL: at}, delivery())
		if err == nil || !strings.Contains(err.Error(), "a redirect to another path") {
			t.Errorf("the run returned %v, want an error with the new place", err)
		}
		select {
		case method := <-followed:
			t.Errorf("the redirect was followed with %s", method)
		default:
		}
	})
}

func TestSlowBody(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for _, status := range []int{200, 500} {
			gone := make(chan struct{})
			at := serve(t, func(w http.ResponseWriter, r *http.Request) {
				defer close(gone)
				io.Copy(io.Discard, r.Body) // only then does the server see that the client left
				w.WriteHeader(status)
				for r.Context().Err() == nil {
					io.WriteString(w, "drip drip ")
					w.(http.Flusher).Flush()
					time.Sleep(5 * time.Millisecond)
				}
			})
			d := delivery()
			err := run(t, httpreceiver.Config{URL: at, Timeout: time.Hour}, d) // so the timeout cannot be what ends it
			if (status == 200) != (err == nil) {
				t.Errorf("%d: the run returned %v", status, err)
			}
			if err != nil && (!strings.Contains(d.Answer, "500 Internal Server Error: drip drip") || len(d.Answer) > 500) {
				t.Errorf("%d: the run returned %v", status, err)
			}
			select {
			case <-gone:
			case <-time.After(time.Minute):
				t.Errorf("%d: the connection is still open", status)
			}
		}
	})
}

func TestErrorHasTheCauseOfACancelledRun(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancelCause(context.Background())
		at := serve(t, func(_ http.ResponseWriter, r *http.Request) {
			io.Copy(io.Discard, r.Body) // only then does the server see that the client left
			cancel(waybill.ErrLeaseLost)
			<-r.Context().Done()
		})
		receive, err := httpreceiver.New(httpreceiver.Config{URL: at, Client: client(t)})
		if err != nil {
			t.Fatal(err)
		}
		if err := receive(ctx, delivery()); !errors.Is(err, waybill.ErrLeaseLost) {
			t.Errorf("the run returned %v, want %v", err, waybill.ErrLeaseLost)
		}
	})
}

func TestSecretsInAnAnswerAreHidden(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		at := serve(t, func(w http.ResponseWriter, r *http.Request) {
			_, password, _ := r.BasicAuth()
			w.WriteHeader(http.StatusUnauthorized)
			fmt.Fprint(w, "bad: ", password, " ", r.Header.Get("Authorization"), " ", r.Header.Get("X-Api-Key"), " ", r.URL.RawQuery, " ",
				r.URL.Path, " ", r.URL.EscapedPath()[len("/services"):], " tenant-5 in services")
		})
		config := httpreceiver.Config{
			URL:     strings.Replace(at, "http://", "http://ann:hunter2secret@", 1) + "/services/T0SECRET/path%3Asecret?token=querysecret",
			Headers: map[string]string{"X-Api-Key": "Token keysecret"},
			Secrets: []string{"tenant-5"},
		}
		d := delivery()
		err := run(t, config, d)
		want := "bad: [hidden] [hidden] [hidden] token=[hidden] [hidden] /[hidden]/[hidden] [hidden] in services"
		if err == nil || !strings.HasSuffix(d.Answer, want) || strings.Contains(err.Error(), "bad") {
			t.Errorf("the run returned %v with the answer %q, want that to end in %q", err, d.Answer, want)
		}
	})
}

// An excerpt that ends inside a secret must not show its beginning.
func TestSecretAtTheEndOfAnExcerptIsHidden(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		secret := strings.Repeat("k3y", 100)
		for _, space := range []int{0, 200, 2200, 2300, 2400, 3000, 4000, 4100, 4200, 5000, 64<<10 - 100} {
			at := serve(t, func(w http.ResponseWriter, r *http.Request) {
				w.WriteHeader(http.StatusUnauthorized)
				io.WriteString(w, "bad key:"+strings.Repeat(" ", space)+r.Header.Get("X-Api-Key"))
			})
			d := delivery()
			err := run(t, httpreceiver.Config{URL: at, Headers: map[string]string{"X-Api-Key": secret}}, d)
			if err == nil || !strings.Contains(d.Answer, "bad key:") || strings.Contains(d.Answer, "k3y") {
				t.Errorf("after %d spaces: %v, %s", space, err, d.Answer)
			}
		}
	})
}

// Operators read the host of a destination. It is hidden if the receivers file takes it from
// a variable.
func TestSecretHostIsHidden(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		noHost := func(_ context.Context, _, address string) (net.Conn, error) {
			return nil, &net.DNSError{Err: "no such host", Name: address, Server: "192.0.2.1:53"}
		}
		config := httpreceiver.Config{
			URL: "http://acme-7.example/hook", Secrets: []string{"acme-7"}, Client: &http.Client{Transport: &http.Transport{DialContext: noHost}},
		}
		err := run(t, config, delivery())
		if err == nil || err.Error() != "POST http://[hidden].example/…: lookup [hidden].example:80 on 192.0.2.1:53: no such host" {
			t.Errorf("the run returned %v", err)
		}
	})
}

func TestWaitWhileDown(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for status, isDown := range map[int]bool{0: true, 502: true, 503: true, 504: true, 200: false, 410: false, 429: false, 500: false} {
			at := serve(t, func(w http.ResponseWriter, _ *http.Request) {
				if status == 0 {
					panic(http.ErrAbortHandler)
				}
				w.WriteHeader(status)
			})
			for _, waits := range []bool{true, false} {
				if err := run(t, httpreceiver.Config{URL: at, WaitWhileDown: waits}, delivery()); waybill.IsUnavailable(err) != (waits && isDown) {
					t.Errorf("status %d with the option %t: got %#v", status, waits, err)
				}
			}
		}
	})
}
