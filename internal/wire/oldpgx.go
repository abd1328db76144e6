package wire

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill/internal/parse"
)

// The commands were released with pgx v5.12, and go.mod allows older versions. With this file and
// oldpgx_auth.go, their URLs and variables keep their meaning. Neither is needed from v5.12 on.

// parseConfig is pgxpool.ParseConfig of v5.12.
func parseConfig(rawURL string) (*pgxpool.Config, error) {
	if probe, err := pgconn.ParseConfig("sslmode=disable sslcertmode=allow"); err == nil && probe.RuntimeParams["sslcertmode"] == "" {
		return pgxpool.ParseConfig(rawURL)
	}
	config, err := pgxpool.ParseConfig(explicitURL(rawURL))
	if err != nil {
		return nil, err
	}
	conn := &config.ConnConfig.Config
	take := func(name, variable string) string { // pgx would send an unknown parameter to the server
		defer delete(conn.RuntimeParams, name)
		if value := conn.RuntimeParams[name]; value != "" || hasParameter(rawURL, name) {
			return value
		}
		return os.Getenv(variable)
	}
	if value := take("pool_ping_timeout", ""); value != "" {
		if config.PingTimeout, err = parse.Duration(value); err != nil {
			return nil, fmt.Errorf("pool_ping_timeout: %w", err)
		}
	}
	if binding := take("channel_binding", "PGCHANNELBINDING"); binding != "" && conn.ChannelBinding != "require" {
		if binding != "disable" && binding != "prefer" && binding != "require" {
			return nil, errors.New("PGCHANNELBINDING: use disable, prefer or require")
		}
		conn.ChannelBinding = binding
	}
	return config, cmp.Or(requireAuth(conn, take("require_auth", "PGREQUIREAUTH")), setCertMode(conn, take("sslcertmode", "PGSSLCERTMODE")))
}

func hasParameter(rawURL, name string) bool {
	_, query, _ := strings.Cut(rawURL, "?")
	return strings.Contains("&"+query, "&"+name+"=")
}

var (
	hostList = regexp.MustCompile(`^([^/]*//(?:[^/@]*@)?)([^/]*)(.*)$`)
	withPort = regexp.MustCompile(`:\d+(,|$)`)
)

// explicitURL writes out what older versions read differently: the default port beside other
// ports, ssl=true, a + in a parameter, and a parameter that is given twice.
func explicitURL(rawURL string) string {
	address, query, _ := strings.Cut(rawURL, "?")
	if parts := hostList.FindStringSubmatch(address); parts != nil && withPort.MatchString(parts[2]) {
		hosts := strings.Split(parts[2], ",")
		for i, host := range hosts {
			if !withPort.MatchString(host) {
				hosts[i] += ":5432"
			}
		}
		address = parts[1] + strings.Join(hosts, ",") + parts[3]
	}
	last := map[string]string{}
	for parameter := range strings.SplitSeq(query, "&") {
		if parameter == "ssl=true" {
			parameter = "sslmode=require"
		}
		name, _, _ := strings.Cut(parameter, "=")
		last[name] = strings.NewReplacer("+", "%2B", ";", "%3B").Replace(parameter)
	}
	return address + "?" + strings.Join(slices.Sorted(maps.Values(last)), "&")
}

// certificateSent is the key of a *bool in the context of a handshake.
type certificateSent struct{}

// setCertMode applies sslcertmode.
func setCertMode(conn *pgconn.Config, mode string) error {
	switch mode {
	case "", "allow":
		return nil
	case "require":
		conn.AfterNetConnect = requireCertificate
	case "disable":
	default:
		return errors.New("sslcertmode: use disable, allow or require")
	}
	for _, host := range append([]*pgconn.FallbackConfig{{TLSConfig: conn.TLSConfig}}, conn.Fallbacks...) {
		if host.TLSConfig == nil {
			continue
		}
		own := host.TLSConfig.Certificates
		host.TLSConfig.GetClientCertificate = func(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
			sent, required := request.Context().Value(certificateSent{}).(*bool)
			if !required || len(own) == 0 {
				return &tls.Certificate{}, nil
			}
			*sent = true
			return &own[0], nil
		}
	}
	return nil
}

func requireCertificate(ctx context.Context, _ *pgconn.Config, conn net.Conn) (net.Conn, error) {
	sent := false
	if secure, ok := conn.(*tls.Conn); ok {
		if err := secure.HandshakeContext(context.WithValue(ctx, certificateSent{}, &sent)); err != nil {
			return conn, err
		}
	}
	if !sent {
		return conn, errors.New("sslcertmode=require: the server got no client certificate")
	}
	return conn, nil
}
