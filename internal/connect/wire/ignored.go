package wire

import (
	"net/url"
	"slices"
	"strings"

	"github.com/waybill-go/waybill/internal/connect/redisconn"
	"github.com/waybill-go/waybill/internal/text/parse"
)

var (
	amqpTLSOptions     = []string{"cacertfile", "certfile", "keyfile", "server_name_indication"}
	postgresTLSOptions = []string{"sslrootcert", "sslcert", "sslkey"}
)

// Ignored returns the parts of a URL that its client accepts without an effect, each with the reason.
func Ignored(rawURL string) map[string]string {
	scheme, rawURL := splitScheme(rawURL)
	ignored := redisconn.Ignored(rawURL)
	_, query, _ := strings.Cut(rawURL, "?")
	if strings.Contains(query, "@") { // the options can be a part of the password
		return ignored
	}
	if !redisconn.IsURL(rawURL) {
		query = strings.ReplaceAll(query, ";", "%3B") // only go-redis drops such an option
	}
	options, err := url.ParseQuery(query)
	if err != nil {
		ignored["an option of the URL"] = "it has a ; or a % that is not percent-encoded"
	}
	for name, values := range options {
		switch {
		case scheme == "amqp" && slices.Contains(amqpTLSOptions, name):
			ignored["?"+name] = "the connection has no TLS: use amqps://"
		case options.Get("sslmode") == "disable" && slices.Contains(postgresTLSOptions, name):
			ignored["?"+name] = "the connection has no TLS: remove sslmode=disable"
		case len(slices.Compact(values)) > 1 && name != "addr" && name != "auth_mechanism":
			ignored["?"+name] = "the option has several values, and only one is used"
		}
	}
	return ignored
}

// RaisedConns returns the size of the pool if that is above pool_max_conns of the URL, and otherwise 0.
func (o StoreOptions) RaisedConns() int {
	_, rawURL := splitScheme(o.URL)
	_, text := CutOption(rawURL, "pool_max_conns")
	if limit, err := parse.Int(text); err == nil && limit < max(o.Conns, minConns) {
		return max(o.Conns, minConns)
	}
	return 0
}
