// Package roundtrip makes an HTTP request end with its context, whatever the transport does.
//
// net/http does not watch the context everywhere. After the status 101, the body is the bare connection. With
// HTTP/2, reading or closing the body waits for the connection's write lock, which a peer blocks by not reading.
// So the transport runs in its own goroutine, and the caller waits only as long as the context lasts.
package roundtrip

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync"
	"sync/atomic"
	"time"

	"github.com/waybill-go/waybill/internal/base/panics"
)

// Do is transport.RoundTrip for a request with a deadline. The caller must end the request's context afterwards.
//
// If the transport is still busy one timeout after the context has ended, Do closes the connection. It does not
// close it at once, because healthy requests of HTTP/2 can share it.
func Do(transport http.RoundTripper, request *http.Request) (*http.Response, error) {
	ctx := request.Context()
	deadline, _ := ctx.Deadline()
	timeout := max(time.Until(deadline), time.Second)
	var conn atomic.Pointer[net.Conn]
	var writing, finished atomic.Bool
	request = request.WithContext(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn:      func(info httptrace.GotConnInfo) { conn.Store(&info.Conn) },
		WroteHeaders: func() { writing.Store(true) },
		WroteRequest: func(httptrace.WroteRequestInfo) { writing.Store(false) },
	}))
	isBusy := func() bool { return conn.Load() != nil && (writing.Load() || !finished.Load()) }
	reader, writer := io.Pipe()
	context.AfterFunc(ctx, func() {
		writer.CloseWithError(context.Cause(ctx))
		if isBusy() {
			time.AfterFunc(timeout, func() {
				if isBusy() {
					(*conn.Load()).Close()
				}
			})
		}
	})

	responses, ended := make(chan *http.Response), make(chan error, 1)
	go func() {
		err := exchange(transport, request, responses, writer)
		finished.Store(true)
		writer.CloseWithError(err)
		ended <- err
	}()
	select {
	case response := <-responses:
		response.Body = reader
		return response, nil
	case err := <-ended:
		return nil, err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// exchange sends the request, passes on the status and the headers, and copies the body.
func exchange(transport http.RoundTripper, request *http.Request, to chan<- *http.Response, body io.Writer) (err error) {
	defer panics.Catch(&err) // the transport can be the application's
	response, err := transport.RoundTrip(request)
	if err != nil {
		return err
	}
	ctx := request.Context()
	closeBody := sync.OnceValue(response.Body.Close)
	defer closeBody()
	defer context.AfterFunc(ctx, func() { closeBody() })() // ends a read that ignores the context
	select {
	case to <- &http.Response{StatusCode: response.StatusCode, Header: response.Header, Request: request}:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	_, err = io.CopyBuffer(body, response.Body, make([]byte, 1<<10))
	return err
}
