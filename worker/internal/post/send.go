package post

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/text/parse"
	"github.com/waybill-go/waybill/internal/text/secrets"
	"github.com/waybill-go/waybill/internal/text/visible"
)

// Sender sends deliveries to one URL.
type Sender struct {
	url       *url.URL
	method    string
	headers   http.Header
	names     []string // of the configured headers, in their spelling
	forwarded []string // the names of the event's headers that are sent
	timeout   time.Duration
	transport http.RoundTripper // not a client, because its errors quote URLs
	keys      signingKeys
	outside   bool
	name      string // method and URL, for errors
	secrets   *secrets.Secrets
}

// Answer is what a destination has answered. It is zero if there was no answer.
type Answer struct {
	Status int
	Wait   time.Duration // what the Retry-After of a failure asks for
}

// IsDown reports whether the destination couldn't be reached, either directly or by its gateway.
func (a Answer) IsDown() bool {
	switch a.Status {
	case 0, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return true
	}
	return false
}

// Send sends one request, and sets d.Answer. It returns an error unless the status is 2xx. The body of the response
// only goes into d.Answer, because it can quote the payload.
func (s *Sender) Send(ctx context.Context, d *waybill.Delivery) (Answer, error) {
	ctx, stop := context.WithTimeoutCause(ctx, s.timeout, fmt.Errorf("no answer within %s", s.timeout))
	defer stop()
	request, err := http.NewRequestWithContext(ctx, s.method, s.url.String(), bytes.NewReader(d.Event.Payload))
	if err != nil {
		return Answer{}, fmt.Errorf("%s: the URL makes no valid request", s.name)
	}
	request.Header = s.headers.Clone()
	request.Host = request.Header.Get("Host") // empty is the URL's
	if !s.outside {
		forward(request.Header, d.Event, s.forwarded)
		describe(request.Header, d)
	}
	s.keys.sign(request.Header, d.IdempotencyKey(), time.Now(), d.Event.Payload)
	if request.Header["Accept"] == nil { // some firewalls refuse requests without it
		request.Header.Set("Accept", "*/*")
	}
	respell(request.Header, s.names)

	response, err := roundTrip(s.transport, request)
	switch {
	case err == nil:
		return s.read(d, response, stop)
	case errors.Is(err, ErrProxy):
		return Answer{}, fmt.Errorf("%s: %w", s.name, err)
	case ctx.Err() != nil:
		return Answer{}, fmt.Errorf("%s: %w", s.name, context.Cause(ctx))
	case errors.Is(err, io.EOF):
		return Answer{}, fmt.Errorf("%s: the destination closed the connection without an answer", s.name)
	case quotesAnswer.MatchString(err.Error()) && !errors.As(err, new(*net.OpError)):
		d.Answer = s.excerpt(err.Error(), false)
		return Answer{}, fmt.Errorf("%s: the destination sent no valid HTTP response", s.name)
	}
	return Answer{}, fmt.Errorf("%s: %s", s.name, s.excerpt(err.Error(), false))
}

// quotesAnswer matches the errors of net/http that include what the destination has sent.
var quotesAnswer = regexp.MustCompile(`connection broken: .*"|malformed|invalid header field|debug="[^"]`)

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

const (
	maxBody     = 64 << 10               // bytes of a body that are read
	maxCompared = 4 << 10                // bytes of it that tell errors apart
	maxExcerpt  = 300                    // bytes of an answer that are stored
	bodyWait    = 500 * time.Millisecond // how long a body may take after the status
	longest     = 24 * time.Hour         // wait that Retry-After can ask for
)

// read reads the answer. The status decides alone, so that a body without an end
// delays the outcome by bodyWait and changes nothing.
func (s *Sender) read(d *waybill.Delivery, response *http.Response, stop context.CancelFunc) (Answer, error) {
	timer := time.AfterFunc(bodyWait, stop)
	body, err := io.ReadAll(io.LimitReader(response.Body, maxBody))
	response.Body.Close()
	timer.Stop()

	status := response.StatusCode
	answer := Answer{Status: status}
	d.Answer = strings.TrimSpace(fmt.Sprintf("%d %s", status, http.StatusText(status)))
	if status >= 200 && status <= 299 {
		return answer, nil
	}
	text := s.name + ": " + d.Answer
	if excerpt := s.excerpt(string(body), err != nil || len(body) == maxBody); excerpt != "" {
		d.Answer += ": " + excerpt
		text += visible.AnswerRemark(s.secrets.Hide(string(body[:min(len(body), maxCompared)])), d.Event.Payload)
	}
	answer.Wait = retryAfter(response.Header)
	if status >= 300 && status <= 399 {
		if location, err := response.Location(); err == nil {
			to := s.excerpt(place(location), false)
			if location.Scheme == s.url.Scheme && location.Host == s.url.Host {
				to = "another path"
			}
			text += fmt.Sprintf(" (not followed: a redirect to %s)", to)
		}
	}
	return answer, errors.New(text)
}

// excerpt returns the beginning of a text as one line, without the secrets of the request.
// cut reports whether the end of the text is missing.
func (s *Sender) excerpt(text string, cut bool) string {
	longest := s.secrets.Longest()
	if limit := 8*maxExcerpt + longest; len(text) > limit {
		text = text[:limit]
		cut = true
	}
	text = s.secrets.Hide(text)
	if cut { // the end can be a part of a secret
		text = text[:max(0, len(text)-longest)]
	}
	text = strings.ToValidUTF8(text, "\uFFFD")
	text = strings.Join(strings.FieldsFunc(text, func(c rune) bool { return c <= ' ' || c == 0x7f }), " ")
	if len(text) > maxExcerpt {
		text = strings.ToValidUTF8(text[:maxExcerpt], "") + "…"
	}
	return text
}

// retryAfter returns the wait that the header asks for, at least a second, or 0.
func retryAfter(header http.Header) time.Duration {
	wait, ok := parse.RetryAfter(header.Get("Retry-After"), header.Get("Date"), time.Now())
	if !ok {
		return 0
	}
	return min(max(wait, time.Second), longest)
}
