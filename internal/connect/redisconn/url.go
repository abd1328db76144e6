// Package redisconn creates clients of Redis, Sentinel and Cluster from URLs, and lets them follow
// a failover. Its errors never contain a password.
package redisconn

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/waybill-go/waybill/internal/text/parse"
)

type topology string

const (
	single   topology = ""
	sentinel topology = "-sentinel"
	cluster  topology = "-cluster"
)

// Package url cannot split a list of hosts. The groups are scheme, topology, login, hosts and the rest.
var urlParts = regexp.MustCompile(`(?is)^(rediss?)(-sentinel|-cluster)?:(?://([^/?#]*@)?([^/?#]*))?(.*)$`)

var errURL = errors.New("the Redis URL is not valid: write redis://user:password@host:port/database, " +
	"redis-sentinel://host1,host2?master=NAME or redis-cluster://host1,host2, with rediss for TLS, " +
	"and percent-encode special characters of the password")

// IsURL reports whether a URL has one of the schemes of Open.
func IsURL(rawURL string) bool { return urlParts.MatchString(asRedis(rawURL)) }

var valkey = regexp.MustCompile(`(?i)^valkey`)

func asRedis(rawURL string) string { return valkey.ReplaceAllString(parse.Unquote(rawURL), "redis") }

// address is a URL in the form of go-redis, which has further hosts in the parameter addr.
type address struct {
	topology topology
	base     url.URL
	query    url.Values
}

func parseAddress(rawURL string) (*address, error) {
	rawURL = asRedis(rawURL)
	parts := urlParts.FindStringSubmatch(rawURL)
	if parts == nil {
		return nil, errURL
	}
	scheme, login, rest := parts[1], parts[3], parts[5]
	kind := topology(strings.ToLower(parts[2]))
	hosts := strings.Split(parts[4], ",")
	if kind == single && len(hosts) > 1 {
		return nil, errURL
	}
	if kind != single {
		for i, host := range hosts {
			u, err := url.Parse("//" + strings.TrimSpace(host))
			if err != nil || u.Hostname() == "" {
				return nil, errURL
			}
			hosts[i] = net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), kind.port()))
		}
		rawURL = scheme + "://" + login + hosts[0] + rest
	}
	u, err := url.Parse(rawURL)
	if err != nil || u.Fragment != "" || strings.Contains(u.Path, "@") {
		return nil, errURL
	}
	a := &address{topology: kind, base: *u, query: u.Query()}
	for _, host := range hosts[1:] {
		a.query.Add("addr", host)
	}
	switch {
	case kind == single && a.query.Has("master_name"):
		a.topology = sentinel
	case kind == single && a.query.Has("addr"):
		a.topology = cluster
	}
	return a, nil
}

func (t topology) port() string {
	if t == sentinel {
		return "26379"
	}
	return "6379"
}

// take removes a parameter and returns its value.
func (a *address) take(name string) string {
	defer a.query.Del(name)
	return a.query.Get(name)
}

func (a *address) url() string {
	u := a.base
	u.RawQuery = a.query.Encode()
	return u.String()
}

// newOptions are options of go-redis v9.23 that older versions refuse. They only tune its pools, so a
// program that is built with an older one can share a URL with the released commands.
var newOptions = []string{
	"conn_max_lifetime_jitter", "pipeline_pool_size", "pipeline_read_buffer_size", "pipeline_write_buffer_size",
}

// options passes the address to a parser of go-redis. Its errors are not used, because they quote values.
func options[T any](a *address, parser func(string) (*T, error)) (*T, error) {
	if o, err := parser(a.url()); err == nil {
		return o, nil
	}
	if strings.Contains(a.base.RawQuery, "@") { // the options can be a part of the password
		return nil, errURL
	}
	accepts := func(query url.Values) bool {
		_, err := parser((&address{base: a.base, query: query}).url())
		return err == nil
	}
	if !accepts(nil) {
		return nil, fmt.Errorf("the path is not the number of a database: %w", errURL)
	}
	for _, name := range slices.Sorted(maps.Keys(a.query)) {
		acceptsValues := func(values ...string) bool { return accepts(url.Values{name: values}) }
		if err := a.translate(name, acceptsValues); err != nil {
			return nil, fmt.Errorf("the Redis URL is not valid: option %.40q: %w", name, err)
		}
	}
	o, err := parser(a.url())
	if err != nil {
		return nil, errURL
	}
	return o, nil
}

// translate rewrites an option for go-redis. It finds the option's type with examples, because
// each version and topology has other options.
func (a *address) translate(name string, accepts func(values ...string) bool) error {
	var translate parse.Translator
	values := a.query[name]
	switch {
	case accepts(values...):
		return nil
	case accepts("1s"):
		translate = parse.ToGo(parse.Seconds)
	case accepts("true"):
		translate = parse.ToGo(parse.Bool)
	case accepts("2"):
		translate = parse.ToGo(parse.Int)
	case accepts("host:1"):
		return errors.New("write host:port")
	case slices.Contains(newOptions, name):
		a.query.Del(name)
		return nil
	default:
		return errors.New("it is unknown: remove it, or use go-redis's name for it, such as read_timeout, pool_size or skip_verify")
	}
	text, err := translate(values[len(values)-1])
	a.query.Set(name, text)
	return err
}
