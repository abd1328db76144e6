// Package post sends the payload of a delivery by HTTP, for packages httpreceiver and webhooks. They decide
// what an answer means for the delivery. The comment of httpreceiver describes the requests and the errors.
package post

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/waybill-go/waybill/internal/text/secrets"
)

// Config is httpreceiver.Config with two more fields.
type Config struct {
	URL     string
	Method  string
	Headers map[string]string
	Timeout time.Duration
	Secrets []string
	Sign    []string

	ForwardHeaders []string

	Transport http.RoundTripper // defaults to a shared one that uses the environment's proxy
	Outside   bool              // the destination gets no header of the event or the delivery
}

const defaultTimeout = 30 * time.Second

// New checks a configuration. Its errors begin with the name of the wrong field, and contain no secret.
func New(config Config) (s *Sender, err error) {
	s = &Sender{
		method:    cmp.Or(strings.ToUpper(config.Method), http.MethodPost),
		timeout:   cmp.Or(config.Timeout, defaultTimeout),
		transport: cmp.Or(config.Transport, shared),
		outside:   config.Outside,
		names:     slices.Collect(maps.Keys(config.Headers)),
	}
	if s.url, err = parseURL(config.URL, config.Outside); err != nil {
		return nil, err
	}
	methods := []string{http.MethodPost, http.MethodPut, http.MethodPatch}
	if !slices.Contains(methods, s.method) {
		return nil, fmt.Errorf("method %q cannot be used: use %s", config.Method, strings.Join(methods, ", "))
	}
	if s.headers, err = parseHeaders(config.Headers); err != nil {
		return nil, err
	}
	if s.forwarded, err = parseForwarded(config.ForwardHeaders); err != nil {
		return nil, err
	}
	if s.timeout < 0 {
		return nil, fmt.Errorf("timeout %s is negative", s.timeout)
	}
	if s.keys, err = parseKeys(config.Sign, s.headers); err != nil {
		return nil, err
	}
	if s.url.User != nil && s.headers.Get("Authorization") == "" {
		s.headers.Set("Authorization", basicAuth(s.url.User))
	}
	s.name = secrets.New(config.Secrets...).Hide(s.method + " " + place(s.url))
	s.secrets = secrets.New(slices.Concat(config.Secrets, secretsOf(s.url, s.headers), s.keys.encoded())...)
	return s, nil
}

// trim removes the spaces and invisible characters that come with a pasted text.
func trim(text string) string {
	return strings.TrimFunc(text, func(c rune) bool { return unicode.IsSpace(c) || unicode.Is(unicode.Cf, c) })
}

// parseURL never quotes the text, because a password can be anywhere in a wrong URL.
//
// In http://ann:12/34@crm.example the host is ann, and errors would show a part of the password as its port. If
// strict is set, such a URL is refused, although a host without a dot can be right in a private network.
func parseURL(text string, strict bool) (*url.URL, error) {
	const use = "use http://host/path or https://host/path"
	text = trim(text)
	u, err := url.Parse(encodeURL(text))
	switch {
	case text == "":
		return nil, errors.New("url is empty: " + use)
	case strings.ContainsFunc(text, unicode.IsControl):
		return nil, errors.New("url has a line break or another control character: remove it")
	case !scheme.MatchString(text):
		return nil, errors.New("url does not begin with http:// or https://")
	case err == nil && scheme.MatchString(u.Host):
		return nil, errors.New("url has http:// or https:// twice: remove one")
	case err != nil, strict && cutPassword.MatchString(text) && u.Hostname() != "localhost":
		return nil, errors.New("url is not valid: " + use + ", and write / ? # in a password as %2F %3F %23")
	case u.Hostname() == "":
		return nil, errors.New("url has no host: " + use)
	}
	if nonASCII.MatchString(u.Host) { // net/http would put another name into the header Host than it looks up
		u.Host = strings.ToLower(u.Host)
	}
	return u, nil
}

var (
	scheme      = regexp.MustCompile(`^(?i)https?:`)
	cutPassword = regexp.MustCompile(`^[^/]*//([^/?#]*@)?[^/?#@.\[]*[/?#].*@`)
	nonASCII    = regexp.MustCompile(`[^!-~]`) // and the space

	urlParts     = regexp.MustCompile(`^([^/]*//)([^/?#]*@)?([^/?#]*)([^?#]*)([^#]*)`) // scheme, user, host, path, query
	unsafeInUser = regexp.MustCompile(`%[[:xdigit:]]{2}|[^-\w.~!$&'()*+,;=:@]`)
	unsafeInPath = regexp.MustCompile(`%[[:xdigit:]]{2}|[^-\w.~!$&'()*+,;=:@/\[\]]`)
)

// encodeURL percent-encodes characters such as ^ and |, and keeps what is already encoded. Package url
// would refuse them in a password. After one in a path, it would send %2F as a slash. The fragment is dropped.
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
		unsafeInPath.ReplaceAllStringFunc(path, encode) + nonASCII.ReplaceAllStringFunc(query, encode)
}

// place returns a URL for errors, without its secrets.
func place(u *url.URL) string {
	text := u.Scheme + "://" + u.Host
	if len(u.Path) > 1 {
		text += "/…"
	}
	return text
}
