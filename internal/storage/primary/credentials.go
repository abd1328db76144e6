package primary

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// CurrentCredentials returns a BeforeConnect for a pool that Waybill has made from a URL.
//
// Platforms replace secret files while a process runs. pgx reads the client's certificate and key for
// each connection, but the password file and the root certificates only when it parses the URL. So
// each new connection parses the URL again.
func CurrentCredentials(url string) func(context.Context, *pgx.ConnConfig) error {
	return func(_ context.Context, config *pgx.ConnConfig) error {
		current, err := pgconn.ParseConfig(url)
		if err != nil { // the outer error has the URL, and the inner one names the file
			return fmt.Errorf("read the files of the database's URL: %w", errors.Unwrap(err))
		}
		config.Password = current.Password
		if trusted := tlsOfHosts(current); len(trusted) > 0 { // all hosts have the same root certificates
			for _, host := range tlsOfHosts(&config.Config) {
				host.RootCAs, host.VerifyPeerCertificate = trusted[0].RootCAs, trusted[0].VerifyPeerCertificate
			}
		}
		return nil
	}
}

func tlsOfHosts(config *pgconn.Config) (all []*tls.Config) {
	if config.TLSConfig != nil {
		all = append(all, config.TLSConfig)
	}
	for _, other := range config.Fallbacks {
		if other.TLSConfig != nil {
			all = append(all, other.TLSConfig)
		}
	}
	return all
}
