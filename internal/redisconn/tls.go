package redisconn

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"

	"github.com/waybill-go/waybill/internal/parse"
	"github.com/waybill-go/waybill/internal/textfile"
)

// takeTLS removes the parameters for TLS, which have the names of RabbitMQ's. It returns a function
// that applies them to the configuration of go-redis.
func (a *address) takeTLS() (apply func(*tls.Config), err error) {
	authority, certificate, key, name := a.take("cacertfile"), a.take("certfile"), a.take("keyfile"), a.take("server_name_indication")
	skip := false // also after a wrong value, which Ignored reports
	for _, text := range a.query["skip_verify"] {
		skip, _ = parse.Bool(text)
	}
	a.query.Del("skip_verify")
	if a.base.Scheme != "rediss" {
		if authority+certificate+key+name != "" || skip {
			return nil, fmt.Errorf("the Redis URL has parameters for TLS: use rediss%s://", a.topology)
		}
		return func(*tls.Config) {}, nil
	}
	roots, err := readAuthority(authority)
	if err != nil {
		return nil, err
	}
	if _, err := readCertificate(certificate, key); err != nil {
		return nil, err
	}
	return func(config *tls.Config) {
		config.RootCAs, config.InsecureSkipVerify = roots, skip
		// Each connection reads the files, so that a renewed certificate needs no restart.
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return readCertificate(certificate, key)
		}
		if name != "" || a.topology != single { // without a name, each node is verified under its own
			config.ServerName = name
		}
	}, nil
}

// readAuthority returns nil without a path, which selects the system's authorities.
func readAuthority(path string) (*x509.CertPool, error) {
	if path == "" {
		return nil, nil
	}
	text, err := textfile.PEM(path)
	if err != nil {
		return nil, fmt.Errorf("read cacertfile of the Redis URL: %w", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("cacertfile %s has no certificate: use a PEM file", path)
	}
	return roots, nil
}

func readCertificate(path, keyPath string) (*tls.Certificate, error) {
	switch {
	case path == "" && keyPath == "":
		return new(tls.Certificate), nil
	case path == "" || keyPath == "":
		return nil, errors.New("the Redis URL has only one of certfile and keyfile: set both")
	}
	certificate, err := textfile.KeyPair(path, keyPath)
	if err != nil {
		return nil, fmt.Errorf("read certfile and keyfile of the Redis URL: %w", err)
	}
	return &certificate, nil
}
