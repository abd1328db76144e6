package httpreceiver

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/text/secrets"
)

// sender sends the deliveries of one receiver.
type sender struct {
	url       *url.URL
	method    string
	headers   http.Header
	timeout   time.Duration
	transport http.RoundTripper // not a client, because its errors quote URLs
	name      string            // method and URL, for errors
	secrets   *secrets.Secrets
}

func (s *sender) run(ctx context.Context, d *waybill.Delivery) error {
	ctx, stop := context.WithTimeoutCause(ctx, s.timeout, fmt.Errorf("no answer within %s", s.timeout))
	defer stop()
	request, err := http.NewRequestWithContext(ctx, s.method, s.url.String(), bytes.NewReader(d.Event.Payload))
	if err != nil {
		return fmt.Errorf("%s: the URL makes no valid request", s.name)
	}
	request.Header = s.headers.Clone()
	request.Host = request.Header.Get("Host") // empty is the URL's
	passOn(request.Header, d.Event)
	describe(request.Header, d)
	if request.Header["Accept"] == nil { // some firewalls refuse requests without it
		request.Header.Set("Accept", "*/*")
	}

	response, err := roundTrip(s.transport, request)
	switch {
	case err == nil:
		return s.outcome(d, response, stop)
	case ctx.Err() != nil:
		return fmt.Errorf("%s: %w", s.name, context.Cause(ctx))
	case errors.Is(err, io.EOF):
		return fmt.Errorf("%s: the destination closed the connection without an answer", s.name)
	}
	// The error can quote an answer that is no HTTP.
	return fmt.Errorf("%s: %s", s.name, s.excerpt(err.Error(), false))
}

// sentWhole delays the answer until the payload is sent. A destination can answer 202 first and read
// the payload later, but net/http closes the connection after the answer. The wait ends after half
// of the remaining time, because a destination need not read the payload at all.
func sentWhole(request *http.Request) *http.Request {
	if request.Header.Get("Expect") != "" { // the payload waits for an answer
		return request
	}
	deadline, _ := request.Context().Deadline()
	sending, sent := context.WithTimeout(request.Context(), time.Until(deadline)/2)
	return request.WithContext(httptrace.WithClientTrace(request.Context(), &httptrace.ClientTrace{
		GotConn: func(info httptrace.GotConnInfo) {
			if isHTTP2(info.Conn) {
				sent() // HTTP/2 has to read in order to send
			}
		},
		WroteRequest:         func(httptrace.WroteRequestInfo) { sent() },
		GotFirstResponseByte: func() { <-sending.Done() },
	}))
}
