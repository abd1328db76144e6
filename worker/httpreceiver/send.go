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
	"sync/atomic"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/secrets"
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

	response, err := s.transport.RoundTrip(repeatedOnce(request))
	switch {
	case err == nil:
		return s.outcome(d, response, stop)
	case ctx.Err() != nil:
		return fmt.Errorf("%s: %w", s.name, context.Cause(ctx))
	}
	// The error can quote an answer that is no HTTP.
	return fmt.Errorf("%s: %s", s.name, s.excerpt(err.Error(), false))
}

// repeatedOnce limits how often a transport sends a request. One with an Idempotency-Key would go to
// each idle connection that closes without an answer.
func repeatedOnce(request *http.Request) *http.Request {
	var sent atomic.Int32
	limited := request.WithContext(httptrace.WithClientTrace(request.Context(), &httptrace.ClientTrace{WroteHeaders: func() { sent.Add(1) }}))
	limited.GetBody = func() (io.ReadCloser, error) {
		if sent.Load() > 1 {
			return nil, errors.New("the destination closed two connections without an answer")
		}
		return request.GetBody()
	}
	return limited
}
