// Package httpreceiver delivers events to a URL that you choose, such as that of another service. If your customers
// enter the URLs, use package [webhooks] instead, which blocks private addresses and doesn't send internal headers.
//
// [New] returns a function for [waybill.Receiver.Run] that sends the payload over HTTP. To do the same without Go code,
// use the field http in a YAML file for package [declare].
//
// The body is the payload, byte for byte. docs/other-languages.md lists the headers that describe the delivery.
//
// Of the event's own headers, only the trace context (traceparent and tracestate) is sent, and those that you name in
// Config.ForwardHeaders.
//
// Names, keys and targets are percent-encoded where they are not printable ASCII.
//
// The response decides what happens to the delivery:
//
//	2xx                          it has succeeded
//	410                          it has failed, as with waybill.Permanent
//	429 or 503 with Retry-After  it waits, as with waybill.Defer
//	anything else, or no answer  another attempt follows after the backoff
//
// Retry-After can hold seconds, a duration, a time or a Unix time, and the delivery waits for at least a second. If it
// holds anything else, the response counts as a failed attempt.
//
// To ride out an outage without the backoff, set Config.WaitWhileDown.
//
// Redirects aren't followed, because that could send your headers to another host, or turn the POST into a GET.
//
// If a reused connection is closed without a response, the request is sent once more on a new connection, as part of
// the same attempt. With HTTP/2, that also happens for a new connection, but not when the destination resets the
// stream.
//
// If the destination responds before it has read the whole payload, the worker keeps sending for up to half of the
// timeout. That isn't possible with HTTP/2, so an HTTP/2 destination has to read the payload before it responds.
//
// If curl can reach a destination but the worker can't, check these differences:
//
//   - ALL_PROXY is ignored. Set HTTPS_PROXY or HTTP_PROXY. NO_PROXY also applies.
//   - CURL_CA_BUNDLE is ignored. Set SSL_CERT_FILE for a private certificate authority.
//   - The certificate must have the host as a subject alternative name, not only as its common name.
//   - A client certificate needs Config.Client, or a proxy.
//   - An answer with broken HTTP, such as "Transfer-Encoding: identity", is refused. Correct it, or use a proxy.
//   - "/../" in the URL is not resolved. Write the final path.
//
// A request can arrive twice, so the destination should use the Idempotency-Key header to recognize repeats.
//
// Errors only mention the URL's scheme and host, because the path can be a secret, as it is for Slack and Telegram.
// A response can quote the payload, so errors only have its status, and four letters that tell different bodies apart.
// The beginning of the body is in [waybill.Delivery.Answer], with "[hidden]" in place of Config.Secrets, Config.Sign,
// passwords, query values, the values of Config.Headers and the URL's path. Values shorter than 6 bytes aren't hidden,
// because they also occur in ordinary words. Be aware that if a destination sends extra data after its response, net/http
// writes that data to the standard logger of package log. Only programs built on package cli prevent this.
//
// [declare]: https://pkg.go.dev/github.com/waybill-go/waybill/declare
// [webhooks]: https://pkg.go.dev/github.com/waybill-go/waybill/worker/webhooks
package httpreceiver

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/worker/internal/post"
)

// Config configures the requests of a receiver. URL is required.
type Config struct {
	// URL is the destination. A user and password in it are sent as basic authentication.
	URL string
	// Method is POST, PUT or PATCH. Defaults to POST.
	Method string
	// Headers are sent as well. They can replace Content-Type and User-Agent. With HTTP/1.1 their names keep
	// their spelling, except Host, Accept-Encoding and Expect.
	Headers map[string]string
	// ForwardHeaders names the event's headers that are sent too, such as "X-Tenant" or "baggage", in any case. Headers
	// takes precedence over them, and a value with control characters is left out.
	ForwardHeaders []string
	// Timeout limits a request with its answer. Defaults to 30s.
	Timeout time.Duration
	// Secrets are more values that errors and answers must not contain, such as a host name.
	Secrets []string
	// Client has the Transport for the requests, and nothing else of it is used. Defaults to one
	// that all receivers share. It looks up the host at least once a minute, even if it always
	// has a connection.
	Client *http.Client
	// Sign has the secrets that sign each request by Standard Webhooks: one, or two during a rotation.
	// A secret is "whsec_" and then 24 to 64 random bytes in base64. Empty ones are ignored, unless all are empty.
	Sign []string
	// WaitWhileDown treats a request without a response, and the statuses 502, 503 and 504, as [waybill.Unavailable].
	// Deliveries then keep their attempts, and continue within seconds of the destination's return. A request that
	// has timed out is sent again even if MaxAttempts is 1. A 503 with Retry-After still waits for that time.
	WaitWhileDown bool
}

// New returns the Run function of a receiver:
//
//	reg.Add(waybill.Receiver{Key: "crm.sync", Event: "order.placed", Run: run})
//
// Its errors never contain the URL, header values or secrets.
func New(config Config) (run func(ctx context.Context, d *waybill.Delivery) error, err error) {
	var transport http.RoundTripper
	if config.Client != nil {
		transport = cmp.Or(config.Client.Transport, http.DefaultTransport)
	}
	sender, err := post.New(post.Config{
		URL: config.URL, Method: config.Method, Headers: config.Headers, Timeout: config.Timeout,
		Secrets: config.Secrets, Sign: config.Sign, ForwardHeaders: config.ForwardHeaders, Transport: transport,
	})
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, d *waybill.Delivery) error {
		answer, err := sender.Send(ctx, d)
		limited := answer.Status == http.StatusTooManyRequests || answer.Status == http.StatusServiceUnavailable
		switch {
		case answer.Status == http.StatusGone:
			return waybill.Permanent(err)
		case limited && answer.Wait > 0:
			return fmt.Errorf("%w: %w", err, waybill.Defer(answer.Wait))
		case config.WaitWhileDown && answer.IsDown():
			return waybill.Unavailable(err)
		}
		return err
	}, nil
}
