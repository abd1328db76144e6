package otlp

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"

	"go.opentelemetry.io/otel"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/cli/internal/reload"
	"github.com/waybill-go/waybill/internal/base/roundtrip"
	"github.com/waybill-go/waybill/internal/text/parse"
	"github.com/waybill-go/waybill/internal/text/secrets"
)

// collector receives spans by HTTP. It is an otlptrace.Client.
type collector struct {
	url       string
	headers   http.Header
	secrets   *secrets.Secrets
	transport *reload.Value[*http.Transport] // a client would follow redirects, with the headers
	timeout   time.Duration                  // of a batch, with its retries
}

func (*collector) Start(context.Context) error { return nil }

func (c *collector) Stop(context.Context) error {
	c.currentTransport().CloseIdleConnections()
	return nil
}

// currentTransport has the certificates that the files have now.
func (c *collector) currentTransport() *http.Transport {
	transport, err := c.transport.Current()
	if err != nil {
		otel.Handle(fmt.Errorf("the previous certificates stay in use: %w", err))
	}
	return transport
}

var uploadWait = waybill.Backoff{Base: 200 * time.Millisecond, Max: 2 * time.Second}

// UploadTraces sends spans, and retries the failures that OTLP calls transient.
func (c *collector) UploadTraces(ctx context.Context, spans []*tracepb.ResourceSpans) error {
	body, err := c.encode(spans)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, c.timeout, fmt.Errorf("no answer from the collector within %s", c.timeout))
	defer cancel()
	deadline, _ := ctx.Deadline()
	for try := 1; ; try++ {
		retryAt, err := c.post(ctx, body)
		half := uploadWait.Step(try) / 2
		wait := max(time.Until(retryAt), half+rand.N(half))
		if retryAt.IsZero() || wait >= time.Until(deadline) {
			return err
		}
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return err
		}
	}
}

func (c *collector) encode(spans []*tracepb.ResourceSpans) ([]byte, error) {
	body, err := proto.Marshal(&tracepb.TracesData{ResourceSpans: spans}) // the same bytes as an export request
	if err != nil || c.headers.Get("Content-Encoding") != "gzip" {
		return body, err
	}
	var compressed bytes.Buffer
	w := gzip.NewWriter(&compressed)
	_, err = w.Write(body)
	err = errors.Join(err, w.Close())
	return compressed.Bytes(), err
}

// post sends one request. retryAt is zero if it must not be repeated.
func (c *collector) post(ctx context.Context, body []byte) (retryAt time.Time, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, c.url, bytes.NewReader(body))
	if err != nil {
		return time.Time{}, errors.New("the collector's URL cannot be used for a request")
	}
	request.Header = c.headers.Clone()
	response, err := roundtrip.Do(c.currentTransport(), request)
	if err != nil {
		return time.Now(), errors.New(c.secrets.Hide(cmp.Or(context.Cause(ctx), err).Error()))
	}
	response.Body.Close()
	switch response.StatusCode {
	case http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		wait, _ := parse.RetryAfter(response.Header.Get("Retry-After"), response.Header.Get("Date"), time.Now())
		retryAt = time.Now().Add(wait)
	}
	if response.StatusCode/100 != 2 {
		return retryAt, fmt.Errorf("the collector answers %d %s", response.StatusCode, http.StatusText(response.StatusCode))
	}
	return time.Time{}, nil
}
