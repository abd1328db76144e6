package amqp

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill/internal/text/parse"
)

// node is one host of the URL.
type node struct {
	url     string
	place   string        // host, port and vhost, for errors
	timeout time.Duration // for connecting
}

// errURL does not quote the URL, because it may contain a password.
var errURL = errors.New("the RabbitMQ URL is not valid: use amqp://user:password@host:port/vhost, " +
	"or amqps:// for TLS, with commas between hosts, " +
	"and percent-encode special characters in user, password and vhost")

// The parameters that the client library supports. It ignores all others.
var parameters = []string{
	"heartbeat", "connection_timeout", "channel_max", "auth_mechanism",
	"certfile", "keyfile", "cacertfile", "server_name_indication",
}

// parseURL returns the hosts of a URL, each with its own URL.
func parseURL(text string) ([]node, error) {
	text = parse.Unquote(text)
	scheme, rest, _ := strings.Cut(text, "://")
	end := strings.IndexAny(rest+"/", "/?#")
	authority, path := rest[:end], rest[end:]
	if strings.Contains(path, "@") { // the password has a special character that is not encoded
		return nil, errURL
	}
	hosts := authority[strings.LastIndex(authority, "@")+1:]
	credentials := strings.TrimSuffix(authority, hosts)
	var nodes []node
	for host := range strings.SplitSeq(hosts, ",") {
		n, err := parseNode(scheme + "://" + credentials + strings.TrimSpace(host) + path)
		if err != nil {
			return nil, cmp.Or(parse.URLMistake(text), err)
		}
		nodes = append(nodes, n)
	}
	return nodes, nil
}

func parseNode(text string) (node, error) {
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" {
		return node{}, errURL
	}
	query, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		return node{}, errURL
	}
	for name := range query {
		if !slices.Contains(parameters, name) {
			return node{}, fmt.Errorf("the RabbitMQ URL has an unknown parameter %q: use %s",
				name, strings.Join(parameters, ", "))
		}
	}
	text, err = parse.URLOptions(text, map[string]parse.Translator{
		"heartbeat":          parse.ToCount(time.Second),
		"connection_timeout": parse.ToCount(time.Millisecond),
		"channel_max":        parse.ToGo(parse.Int),
	})
	if err != nil {
		return node{}, fmt.Errorf("the RabbitMQ URL is not valid: %w", err)
	}
	uri, err := amqp.ParseURI(text)
	if err != nil || uri.Port < 1 || uri.Port > 65535 || uri.ConnectionTimeout < 0 {
		return node{}, errURL
	}
	place := net.JoinHostPort(uri.Host, strconv.Itoa(uri.Port)) + ", vhost " + uri.Vhost
	n := node{url: text, place: place, timeout: dialTimeout}
	if uri.ConnectionTimeout > 0 {
		n.timeout = time.Duration(uri.ConnectionTimeout) * time.Millisecond
	}
	return n, nil
}
