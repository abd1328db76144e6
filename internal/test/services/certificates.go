package services

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// Certificates are a private authority and one certificate for 127.0.0.1, for servers and clients.
type Certificates struct {
	Authority, Certificate, Key string // paths of PEM files
	Client                      *tls.Config
}

// NewCertificates creates the files for this test.
func NewCertificates(t testing.TB) *Certificates {
	t.Helper()
	dir := ownDir(t)
	write := func(name, kind string, der []byte, err error) string {
		must(t, err)
		path := filepath.Join(dir, name)
		must(t, os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600))
		return path
	}
	signer, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	from, until := time.Now().Add(-time.Hour), time.Now().Add(24*time.Hour)
	authority := &x509.Certificate{
		Subject: pkix.Name{CommonName: "authority " + random(4)}, NotBefore: from, NotAfter: until,
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	c := &Certificates{Client: &tls.Config{RootCAs: x509.NewCertPool()}}
	der, err := x509.CreateCertificate(rand.Reader, authority, authority, &signer.PublicKey, signer)
	c.Authority = write("ca.pem", "CERTIFICATE", der, err)
	authority, err = x509.ParseCertificate(der)
	must(t, err)
	c.Client.RootCAs.AddCert(authority)
	der, err = x509.CreateCertificate(rand.Reader, &x509.Certificate{
		Subject: pkix.Name{CommonName: "waybill"}, NotBefore: from, NotAfter: until, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
	}, authority, &key.PublicKey, signer)
	c.Certificate = write("cert.pem", "CERTIFICATE", der, err)
	c.Client.Certificates = []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}
	der, err = x509.MarshalPKCS8PrivateKey(key)
	c.Key = write("key.pem", "PRIVATE KEY", der, err)
	return c
}

// Query returns the parameters for a URL of Redis or RabbitMQ.
func (c *Certificates) Query() string {
	return url.Values{"cacertfile": {c.Authority}, "certfile": {c.Certificate}, "keyfile": {c.Key}}.Encode()
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
