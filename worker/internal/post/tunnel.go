package post

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"time"
)

// ErrProxy is the cause of a request that has failed because of the sender's own proxy.
var ErrProxy = errors.New("the proxy cannot be used")

// tunnel connects through a proxy. http.Transport.Proxy would let the proxy look up the host, and a host can give
// it another address than the one that was checked. So CONNECT names the checked address, even for http://.
type tunnel struct {
	proxy   string
	check   func(address string) error
	timeout time.Duration // for reaching the proxy; shorter than that of a request, so that the error names the proxy
}

func (t tunnel) dial(ctx context.Context, _, address string) (conn net.Conn, err error) {
	host, port, _ := net.SplitHostPort(address)
	ips, err := net.DefaultResolver.LookupHost(ctx, host)
	for _, ip := range ips {
		address := net.JoinHostPort(ip, port)
		if refusal := t.check(address); refusal != nil {
			err = cmp.Or(err, refusal)
		} else if conn, err = t.connect(ctx, address); err == nil || errors.Is(err, ErrProxy) {
			break
		}
	}
	return conn, err
}

// connect opens a tunnel. Its errors quote no answer, because a proxy can repeat the password.
func (t tunnel) connect(ctx context.Context, address string) (net.Conn, error) {
	proxy, err := parseURL(t.proxy, true)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrProxy, err)
	}
	dialer := &net.Dialer{Timeout: t.timeout, KeepAlive: keepAlive}
	dial, port := dialer.DialContext, "80"
	if proxy.Scheme == "https" {
		dial, port = (&tls.Dialer{NetDialer: dialer}).DialContext, "443"
	}
	conn, err := dial(ctx, "tcp", net.JoinHostPort(proxy.Hostname(), cmp.Or(proxy.Port(), port)))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrProxy, err)
	}
	request := &http.Request{Method: http.MethodConnect, URL: &url.URL{Opaque: address}, Host: address}
	if proxy.User != nil {
		request.Header = http.Header{"Proxy-Authorization": {basicAuth(proxy.User)}}
	}
	_ = conn.SetDeadline(time.Now().Add(dialTimeout))
	_ = request.Write(conn) // after a failure, the read fails too
	response, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, maxBody)), request)
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded): // a proxy answers only when it has reached the address
		err = fmt.Errorf("the proxy did not connect to %s within %s", address, dialTimeout)
	case err != nil:
		err = fmt.Errorf("%w: it gave no HTTP answer to CONNECT", ErrProxy)
	case response.StatusCode/100 == 2:
		return conn, conn.SetDeadline(time.Time{})
	case concernsAddress(response):
		err = fmt.Errorf("the proxy answered %d to CONNECT %s", response.StatusCode, address)
	default:
		err = fmt.Errorf("%w: it answered %d %s", ErrProxy, response.StatusCode, http.StatusText(response.StatusCode))
	}
	conn.Close()
	return nil, err
}

// concernsAddress reports whether the proxy refuses the address or cannot reach it. Smokescreen refuses with 407.
// A request for a login has the same status, but must have a challenge.
func concernsAddress(response *http.Response) bool {
	if response.StatusCode == http.StatusProxyAuthRequired {
		return response.Header.Get("Proxy-Authenticate") == ""
	}
	return response.StatusCode == http.StatusForbidden || response.StatusCode >= 500
}
