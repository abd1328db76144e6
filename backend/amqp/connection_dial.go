package amqp

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill/internal/text/parse"
)

const (
	dialTimeout  = 10 * time.Second       // includes the login
	headStart    = 500 * time.Millisecond // of a node, before the next one is tried too
	heartbeatGap = 10 * time.Second       // a server that is silent for twice as long is considered dead
)

// dialer connects to the first node that answers. Each dial begins with the next node, which
// spreads the connections and leaves a node that accepts logins but does not work.
type dialer struct {
	nodes []node
	dials atomic.Uint64
}

// dial opens a connection. Its name contains the purpose, which RabbitMQ's tools show.
//
// A lost node is silent, so trying one node after the other would cost a whole timeout for each. Instead
// each node has a short head start before the next one is tried too, and the first login ends the others.
func (d *dialer) dial(ctx context.Context, purpose string) (*session, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	sessions := make([]*session, len(d.nodes))
	errs := make([]error, len(d.nodes))
	first := int(d.dials.Add(1)-1) % len(d.nodes)
	var attempts sync.WaitGroup
	for i := range d.nodes {
		failed := make(chan struct{})
		attempts.Go(func() {
			next := d.nodes[(first+i)%len(d.nodes)]
			sessions[i], errs[i] = next.dial(ctx, purpose)
			if errs[i] != nil {
				close(failed)
			} else {
				cancel()
			}
		})
		select {
		case <-ctx.Done():
		case <-failed:
		case <-time.After(headStart):
		}
		if ctx.Err() != nil {
			break
		}
	}
	attempts.Wait()
	sessions = slices.DeleteFunc(sessions, func(s *session) bool { return s == nil })
	if len(sessions) == 0 {
		return nil, inOneLine(errs)
	}
	for _, spare := range sessions[1:] {
		spare.close()
	}
	return sessions[0], nil
}

func inOneLine(errs []error) error {
	all := errs[0]
	for _, err := range errs[1:] {
		if err != nil {
			all = fmt.Errorf("%w; %w", all, err)
		}
	}
	return all
}

// dial closes the socket when ctx ends, because the library's login accepts no context.
func (n node) dial(ctx context.Context, purpose string) (*session, error) {
	ctx, cancel := withTimeout(ctx, n.timeout)
	defer cancel()
	host, _ := os.Hostname()
	properties := amqp.NewConnectionProperties()
	properties.SetClientConnectionName("waybill@" + host + " " + purpose)
	var raw *socket
	release := func() bool { return true }
	conn, err := amqp.DialConfig(n.url, amqp.Config{
		Heartbeat:  heartbeatGap,
		Properties: properties,
		Dial: func(network, address string) (net.Conn, error) {
			conn, err := n.connect(ctx, network, address)
			if err != nil {
				return nil, err
			}
			raw = newSocket(conn)
			release = context.AfterFunc(ctx, raw.kill)
			return raw, nil
		},
	})
	if !release() || (err != nil && ctx.Err() != nil) {
		err = context.Cause(ctx) // the library's error depends on the timing
	}
	if err != nil {
		if raw != nil {
			interrupt(conn, raw) // a failed login can leave the connection open
		}
		return nil, fmt.Errorf("connect to RabbitMQ at %s: %w", n.place, err)
	}
	return newSession(conn, raw, n.place), nil
}

// node is one host of the URL.
type node struct {
	url     string
	place   string        // host, port and vhost, for errors
	timeout time.Duration // for connecting
	connect func(ctx context.Context, network, address string) (net.Conn, error)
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
			return nil, err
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
	n := node{url: text, place: place, timeout: dialTimeout, connect: new(net.Dialer).DialContext}
	if uri.ConnectionTimeout > 0 {
		n.timeout = time.Duration(uri.ConnectionTimeout) * time.Millisecond
	}
	return n, nil
}
