// Package httpreceiver delivers events to a URL. New returns the Run function of a
// receiver that sends the payload by HTTP.
//
// The body is the payload, byte for byte. These headers describe the delivery:
//
//	Idempotency-Key         a UUID, the same for all attempts
//	Waybill-Delivery-Id     the delivery's id, which other databases use as well
//	Waybill-Event           the event's name
//	Waybill-Event-Id        the event's id
//	Waybill-Event-Version   the version of the payload
//	Waybill-Correlation-Id  the event's correlation id
//	Waybill-Attempt         1 for the first run
//	Waybill-Receiver        the receiver's key
//	Waybill-Target          the target or the key, if the delivery has one
//
// The headers of the event are sent as well, and with them the traceparent of the run. Those in
// Config.Headers have precedence. Authorization, Cookie and headers that describe a connection
// or a body are not sent, nor are values with control characters.
//
// Names, keys and targets are percent-encoded where they are not printable ASCII.
//
// The answer decides what happens to the delivery:
//
//	2xx                          it has succeeded
//	410                          it has failed, as with waybill.Permanent
//	429 or 503 with Retry-After  it waits, as with waybill.Defer
//	anything else, or no answer  another attempt follows after the backoff
//
// Redirects are not followed, because a client could send the headers to another host,
// or change the POST into a GET.
//
// If a connection of earlier requests ends without an answer, the request is repeated once on a new
// connection, in the same attempt.
//
// A request can arrive twice, so the destination should remember the Idempotency-Key.
//
// Errors name only the scheme and the host of the URL, because the path can be a secret, as
// for Slack and Telegram. They quote the beginning of the answer. In it, "[hidden]" replaces
// Config.Secrets, passwords, query values, header values and the path of the URL. Values of
// fewer than 6 bytes are not hidden, because they are also parts of ordinary words. If a
// destination sends more than its answer, net/http writes it to the standard logger of package
// log. Only the programs of package cli prevent that.
package httpreceiver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/text/secrets"
)

// Config configures the requests of a receiver. URL is required.
type Config struct {
	// URL is the destination. A user and password in it are sent as basic authentication.
	URL string
	// Method is POST, PUT or PATCH. Defaults to POST.
	Method string
	// Headers are sent as well. They can replace Content-Type and User-Agent.
	Headers map[string]string
	// Timeout limits a request with its answer. Defaults to 30s.
	Timeout time.Duration
	// Secrets are more values that errors must not contain, such as a host name.
	Secrets []string
	// Client has the Transport for the requests, and nothing else of it is used. Defaults to one
	// that all receivers share. It looks up the host at least once a minute, also if it always
	// has a connection.
	Client *http.Client
}

const defaultTimeout = 30 * time.Second

// New returns the Run function of a receiver:
//
//	reg.Add(waybill.Receiver{Key: "crm.sync", Event: "order.placed", Run: run})
//
// Its errors never contain the URL or header values.
func New(config Config) (run func(ctx context.Context, d *waybill.Delivery) error, err error) {
	s := &sender{
		method:    cmp.Or(strings.ToUpper(config.Method), http.MethodPost),
		timeout:   cmp.Or(config.Timeout, defaultTimeout),
		transport: shared,
	}
	if s.url, err = parseURL(config.URL); err != nil {
		return nil, err
	}
	methods := []string{http.MethodPost, http.MethodPut, http.MethodPatch}
	if !slices.Contains(methods, s.method) {
		return nil, fmt.Errorf("method %q cannot be used: use %s", config.Method, strings.Join(methods, ", "))
	}
	if s.headers, err = parseHeaders(config.Headers); err != nil {
		return nil, err
	}
	if s.timeout < 0 {
		return nil, fmt.Errorf("timeout %s is negative", s.timeout)
	}
	if config.Client != nil {
		s.transport = cmp.Or(config.Client.Transport, http.DefaultTransport)
	}
	if user := s.url.User; user != nil && s.headers.Get("Authorization") == "" {
		password, _ := user.Password()
		(&http.Request{Header: s.headers}).SetBasicAuth(user.Username(), password)
	}
	s.name = secrets.New(config.Secrets...).Hide(s.method + " " + place(s.url))
	s.secrets = secrets.New(slices.Concat(config.Secrets, secretsOf(s.url, s.headers))...)
	return s.run, nil
}

// parseURL never quotes the text, because a password can be anywhere in a wrong URL.
func parseURL(text string) (*url.URL, error) {
	const use = "use http://host/path or https://host/path"
	u, err := url.Parse(encodeURL(text))
	switch {
	case text == "":
		return nil, errors.New("url is empty: " + use)
	case strings.ContainsFunc(text, unicode.IsControl):
		return nil, errors.New("url has a line break or another control character, perhaps at its end: remove it")
	case err != nil:
		return nil, errors.New("url is not valid: " + use + ", and percent-encode special characters")
	case u.Scheme != "http" && u.Scheme != "https":
		return nil, errors.New("url does not begin with http:// or https://")
	case u.Hostname() == "":
		return nil, errors.New("url has no host: " + use)
	}
	return u, nil
}

var (
	urlParts     = regexp.MustCompile(`^([^/]*//)([^/?#]*@)?([^/?#]*)([^?#]*)(.*)$`) // scheme, user, host, path, query
	unsafeInUser = regexp.MustCompile(`%[[:xdigit:]]{2}|[^-\w.~!$&'()*+,;=:@]`)
	unsafeInPath = regexp.MustCompile(`%[[:xdigit:]]{2}|[^-\w.~!$&'()*+,;=:@/\[\]]`)
)

// encodeURL percent-encodes characters such as ^ and |, and keeps what is already encoded. Package url
// would refuse them in a password. After one in a path, it would send %2F as a slash.
func encodeURL(text string) string {
	parts := urlParts.FindStringSubmatch(text)
	if parts == nil {
		return text
	}
	encode := func(found string) string {
		if len(found) == 3 && found[0] == '%' {
			return found
		}
		return url.PathEscape(found)
	}
	scheme, user, host, path, query := parts[1], parts[2], parts[3], parts[4], parts[5]
	return scheme + unsafeInUser.ReplaceAllStringFunc(user, encode) + host +
		unsafeInPath.ReplaceAllStringFunc(path, encode) + strings.ReplaceAll(query, " ", "%20")
}

// place returns a URL for errors, without its secrets.
func place(u *url.URL) string {
	text := u.Scheme + "://" + u.Host
	if len(u.Path) > 1 {
		text += "/…"
	}
	return text
}
