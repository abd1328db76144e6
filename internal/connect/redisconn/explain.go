package redisconn

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"

	"github.com/redis/go-redis/v9"
)

// Explain returns the error of a failed connection with the address, the reason and a remedy.
func Explain(client redis.UniversalClient, err error) error {
	var place string
	var secure bool
	switch client := client.(type) {
	case *redis.Client:
		place = " at " + client.Options().Addr
		secure = client.Options().TLSConfig != nil
		if client.Options().Addr == "FailoverClient" {
			place = " at the address that Sentinel reports"
		}
	case *redis.ClusterClient:
		place = " at " + strings.Join(client.Options().Addrs, ", ")
		secure = client.Options().TLSConfig != nil
	}
	if failed, ok := errors.AsType[*sentinelError](err); ok {
		place = " Sentinel at " + failed.address
		err = failed.err
	}
	reason, remedy := diagnose(err, secure)
	return fmt.Errorf("connect to Redis%s: %s: %s", place, reason, remedy)
}

// ACLRemedy is the advice for a command that the user may not run.
const ACLRemedy = "give the user the ACL rules of docs/backends/asynq.md"

func diagnose(err error, secure bool) (reason, remedy string) {
	var dns *net.DNSError
	var network net.Error
	reason = strings.TrimSuffix(err.Error(), ".")
	switch {
	case redis.HasErrorPrefix(err, "WRONGPASS"), redis.HasErrorPrefix(err, "NOAUTH"):
		return reason, "correct user and password"
	case redis.HasErrorPrefix(err, "NOPERM"):
		return reason, ACLRemedy
	case errors.As(err, new(fileError)):
		return reason, "correct the file, which each new connection reads"
	case errors.Is(err, errNoMaster):
		return reason, "correct the name of the master"
	case strings.Contains(reason, "cluster support disabled"):
		return reason, "use redis:// or rediss:// for a single server"
	case errors.As(err, new(redis.Error)) && strings.HasPrefix(reason, "ERR"):
		return reason, "correct the URL"
	case errors.As(err, &dns):
		return "there is no host " + dns.Name, "correct the host"
	case errors.Is(err, syscall.ECONNREFUSED):
		return "connection refused", "start Redis, or correct host and port"
	case errors.As(err, &network) && network.Timeout():
		return "no answer", "check that no firewall blocks it, and use rediss:// only if the server requires TLS"
	case !secure:
		return reason, "correct the URL, and use rediss:// if the server requires TLS"
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return reason, "add the certificate of the authority with ?cacertfile= to the URL"
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return reason, "correct the host, set ?server_name_indication=, or renew the server's certificate"
	case errors.As(err, new(tls.RecordHeaderError)):
		return "the server does not use TLS", "use redis://"
	case network != nil, errors.Is(err, io.EOF): // the server has closed the connection
		return reason, "set ?certfile= and keyfile= to a client certificate that the server accepts"
	}
	return reason, "see the server's log"
}
