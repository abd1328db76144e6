package redisconn

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill/internal/text/parse"
)

// newOptions are options of go-redis v9.23 that older versions refuse. They only tune its pools,
// and the commands were released with that version.
var newOptions = []string{
	"conn_max_lifetime_jitter", "pipeline_pool_size", "pipeline_read_buffer_size", "pipeline_write_buffer_size",
}

// ofOtherClients has the remedies for options of clients in other languages.
var ofOtherClients = map[string]string{
	"ssl_cert_reqs":          "remove it, and write skip_verify=true if the certificate must not be checked",
	"ssl_check_hostname":     "write server_name_indication=NAME, or skip_verify=true",
	"ssl_ca_certs":           "write cacertfile",
	"ssl_certfile":           "write certfile",
	"ssl_keyfile":            "write keyfile",
	"ssl":                    "remove it, and begin the URL with rediss for TLS",
	"tls":                    "remove it, and begin the URL with rediss for TLS",
	"timeout":                "write read_timeout",
	"socket_timeout":         "write read_timeout",
	"socket_connect_timeout": "write dial_timeout",
	"max_connections":        "write pool_size",
	"username":               "write user:password@ before the host",
	"password":               "write :password@ before the host",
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
		return errors.New("it is unknown: " + cmp.Or(ofOtherClients[name], "remove it"))
	}
	text, err := translate(values[len(values)-1])
	a.query.Set(name, text)
	return err
}

// Ignored returns the parts of a URL that have no effect, each with the reason.
func Ignored(rawURL string) map[string]string {
	ignored := map[string]string{}
	a, err := parseAddress(rawURL)
	if err != nil {
		return ignored
	}
	for _, name := range newOptions {
		if _, err := redis.ParseURL("redis://?" + name + "=1"); err != nil && a.query.Has(name) {
			ignored["?"+name] = "this version of go-redis does not have the option"
		}
	}
	if _, err := parse.Bool(a.query.Get("skip_verify")); err != nil && a.query.Has("skip_verify") {
		ignored["?skip_verify"] = err.Error()
	}
	inPath := strings.Trim(a.base.Path, "/")
	inOption := a.query.Get("db")
	if inPath != "" && inOption != "" && inPath != inOption {
		ignored["the path of the Redis URL"] = "?db selects the database"
	}
	password, _ := a.base.User.Password()
	if password == "" && a.base.User.Username() != "" && !a.query.Has("password") {
		ignored["the user of the Redis URL"] = "a login needs a password: write user:password@ or :password@"
	}
	if a.base.Opaque != "" {
		ignored["the host of the Redis URL"] = "write // before it"
	}
	return ignored
}
