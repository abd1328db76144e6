//go:build system || soak

package amqp_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"io"
	"math/big"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/internal/test/fault"
	"github.com/waybill-go/waybill/internal/test/services"
)

// Each node may take an hour. The calls have less time, and begin with a different node each.
func TestSilentNodesDoNotUseUpTheCall(t *testing.T) {
	t.Parallel()
	u, err := url.Parse(services.RabbitMQ(t))
	if err != nil {
		t.Fatal(err)
	}
	silent := fault.NewProxy(t, u.Host)
	silent.Hold()
	u.Host, u.RawQuery = silent.Addr()+","+u.Host+","+silent.Addr(), "connection_timeout=3600000"
	b := open(t, u.String(), amqp.Options{Classic: true})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for range 3 {
		if err := b.Check(ctx, queue); err != nil {
			t.Fatal(err)
		}
	}
}

// The authority in the URL must have signed the server's certificate.
func TestTLS(t *testing.T) {
	t.Parallel()
	u, err := url.Parse(services.RabbitMQ(t))
	if err != nil {
		t.Fatal(err)
	}
	_, _ = x509.SystemCertPool() // on a busy machine, loading them can use the whole time of a dial
	certificate := newCertificate(t)
	port := terminateTLS(t, certificate, u.Host)
	authority := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(authority, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate.Certificate[0]}), 0o600); err != nil {
		t.Fatal(err)
	}
	at := func(scheme, host, query string) string {
		u.Scheme, u.Host, u.RawQuery = scheme, net.JoinHostPort(host, port), query
		return u.String()
	}
	trusted := "cacertfile=" + url.QueryEscape(authority)

	b := &testBundle{Backend: open(t, at("amqps", "localhost", trusted), amqp.Options{})}
	var r receiver
	b.consume(t, 2, r.handle)
	b.enqueue(t, messages(1, 20))
	r.await(t, messages(1, 20))
	for name, c := range map[string]struct{ url, text string }{
		"unknown authority": {at("amqps", "localhost", ""), "?cacertfile="},
		"another host":      {at("amqps", "127.0.0.1", trusted), "correct the host"},
		"without TLS":       {at("amqp", "localhost", ""), "amqps://"},
	} {
		t.Run(name, func(t *testing.T) {
			wantError(t, open(t, c.url, amqp.Options{}).Check(t.Context(), queue), c.text)
		})
	}
}

// The server changes to a new authority, and the platform replaces the files of the running program.
func TestNewConnectionReadsCertificateFiles(t *testing.T) {
	t.Parallel()
	u, err := url.Parse(services.RabbitMQ(t))
	wantNoError(t, err)
	old, renewed := services.NewCertificates(t), services.NewCertificates(t)
	var current atomic.Pointer[tls.Config]
	current.Store(old.Client)
	u.Scheme, u.RawQuery = "amqps", old.Query()
	u.Host = forward(t, u.Host, func(client net.Conn) (net.Conn, error) {
		own := current.Load()
		conn := tls.Server(client, &tls.Config{
			Certificates: own.Certificates, ClientCAs: own.RootCAs, ClientAuth: tls.RequireAndVerifyClientCert,
		})
		return conn, conn.Handshake()
	})
	b := open(t, u.String(), amqp.Options{Classic: true})
	wantNoError(t, b.Check(t.Context(), queue))

	current.Store(renewed.Client)
	wantError(t, b.Check(t.Context(), queue), "unknown authority")
	wantNoError(t, os.Remove(old.Key))
	wantError(t, b.Check(t.Context(), queue), old.Key, "correct the path")
	wantNoError(t, os.Rename(renewed.Authority, old.Authority))
	wantNoError(t, os.Rename(renewed.Certificate, old.Certificate))
	wantNoError(t, os.Rename(renewed.Key, old.Key))
	wantNoError(t, b.Check(t.Context(), queue))
}

// newCertificate returns a self-signed certificate for localhost.
func newCertificate(t *testing.T) tls.Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "waybill test"}, DNSNames: []string{"localhost"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
}

// terminateTLS forwards TLS connections to target without TLS, and returns its port.
func terminateTLS(t *testing.T, certificate tls.Certificate, target string) string {
	t.Helper()
	config := &tls.Config{Certificates: []tls.Certificate{certificate}}
	_, port, _ := net.SplitHostPort(forward(t, target, func(client net.Conn) (net.Conn, error) {
		conn := tls.Server(client, config)
		return conn, conn.Handshake()
	}))
	return port
}

// forward returns the address of a proxy for target. It calls wrap for each client.
func forward(t *testing.T, target string, wrap func(client net.Conn) (net.Conn, error)) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	t.Cleanup(func() {
		listener.Close()
		running.Wait()
	})
	running.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			running.Go(func() {
				defer client.Close()
				client, err := wrap(client)
				if err != nil {
					return
				}
				defer client.Close() // the wrapped one
				server, err := net.Dial("tcp", target)
				if err != nil {
					return
				}
				defer server.Close()
				running.Go(func() {
					defer client.Close()
					_, _ = io.Copy(client, server)
				})
				_, _ = io.Copy(server, client)
			})
		}
	})
	return listener.Addr().String()
}
