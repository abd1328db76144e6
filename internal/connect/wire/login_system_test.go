//go:build system || soak

package wire

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/waybill-go/waybill/internal/test/services"
)

func connect(t *testing.T, url string) error {
	config, err := poolConfig(url, "test", 1)
	if err != nil {
		return err
	}
	conn, err := pgconn.ConnectConfig(t.Context(), &config.ConnConfig.Config)
	if err == nil {
		conn.Close(t.Context())
	}
	return err
}

func TestRequireAuth(t *testing.T) {
	url := services.OwnPostgres(t).URL // asks for SCRAM
	t.Setenv("PGREQUIREAUTH", "md5")
	if connect(t, url) == nil {
		t.Error("PGREQUIREAUTH has no effect")
	}
	for methods, want := range map[string]bool{
		"scram-sha-256": true, "md5,scram-sha-256": true, "!password,!none": true,
		"none": false, "!scram-sha-256": false, "scram-sha-256,!md5": false, "!other": false,
	} {
		if err := connect(t, url+"&require_auth="+methods); (err == nil) != want {
			t.Errorf("%s: %v, want a connection: %t", methods, err, want)
		}
	}
}

// loginServer answers one login over TLS with these messages. The URL has a client certificate.
func loginServer(t *testing.T, clientAuth tls.ClientAuthType, messages ...pgproto3.BackendMessage) (url string) {
	example := httptest.NewTLSServer(nil)
	example.Close()
	own := example.TLS.Certificates[0]
	key, _ := x509.MarshalPKCS8PrivateKey(own.PrivateKey)
	file := func(kind string, data []byte) string {
		path := filepath.Join(t.TempDir(), "client.pem")
		if err := os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: data}), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	go func() {
		conn, err := listener.Accept()
		listener.Close()
		if err != nil {
			return
		}
		defer conn.Close()
		conn.SetDeadline(time.Now().Add(time.Minute))
		secure := tls.Server(conn, &tls.Config{Certificates: []tls.Certificate{own}, ClientAuth: clientAuth, NextProtos: []string{"postgresql"}})
		server := pgproto3.NewBackend(secure, secure)
		if _, err := server.ReceiveStartupMessage(); err != nil {
			return
		}
		for _, message := range append(messages, &pgproto3.ReadyForQuery{TxStatus: 'I'}) {
			server.Send(message)
		}
		server.Flush()
		server.Receive() // until the client has read them
	}()
	return fmt.Sprintf("postgres://u:p@%s/db?sslmode=require&sslnegotiation=direct&sslcert=%s&sslkey=%s&",
		listener.Addr(), file("CERTIFICATE", own.Certificate[0]), file("PRIVATE KEY", key))
}

func TestLoginRequirements(t *testing.T) {
	trust := []pgproto3.BackendMessage{&pgproto3.AuthenticationOk{}}
	for _, c := range []struct {
		parameter  string
		clientAuth tls.ClientAuthType
		messages   []pgproto3.BackendMessage
		want       bool
	}{
		{"require_auth=none", tls.NoClientCert, trust, true},
		{"require_auth=scram-sha-256", tls.NoClientCert, trust, false},
		{"require_auth=scram-sha-256", tls.NoClientCert, nil, false},
		{"channel_binding=require", tls.NoClientCert, trust, false},
		{"sslcertmode=require", tls.RequireAnyClientCert, trust, true},
		{"sslcertmode=require", tls.NoClientCert, trust, false},
		{"sslcertmode=disable", tls.RequestClientCert, trust, true},
		{"sslcertmode=disable", tls.RequireAnyClientCert, trust, false},
	} {
		if err := connect(t, loginServer(t, c.clientAuth, c.messages...)+c.parameter); (err == nil) != c.want {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
