// Package wire opens stores and queues from URLs. Only the commands use it.
//
// Each error is one line with a remedy, and never contains a password.
package wire

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/waybill-go/waybill/internal/connect/redisconn"
	"github.com/waybill-go/waybill/internal/text/parse"
)

// Examples for errors and help texts.
const (
	StoreExamples = "postgres://user:password@host:5432/database, mysql://user:password@host:3306/database or sqlite:waybill.db"
	QueueExamples = "redis://user:password@host:6379/0, redis-sentinel://host1,host2?master=NAME, " +
		"redis-cluster://host1,host2, amqp://user:password@host:5672/vhost, " +
		"river: (River in the store's database), river+postgres://… (River in another one) " +
		"or local: (no queue, one process)"
)

// splitScheme returns a URL's scheme in lower case, and the URL with that scheme.
func splitScheme(rawURL string) (scheme, normalized string) {
	if converted, ok := keywordURL(rawURL); ok {
		return "postgres", converted
	}
	if driverDSN.MatchString(rawURL) && !withScheme.MatchString(rawURL) {
		return "mysql", rawURL
	}
	rawURL = withDriver.ReplaceAllString(rawURL, "postgres://")
	rawURL = withMySQLDriver.ReplaceAllString(rawURL, "mysql://")
	written, _, hasColon := strings.Cut(rawURL, ":")
	scheme = strings.ToLower(written)
	switch {
	case hasColon || scheme == "sqlite": // that word alone is the name of a file
		return scheme, scheme + rawURL[len(written):]
	case scheme == "local" || scheme == "river": // they need no address
		return scheme, scheme + ":"
	}
	return "", rawURL
}

// These match the schemes of JDBC, SQLAlchemy and Rails.
var (
	withDriver      = regexp.MustCompile(`(?i)^(jdbc:postgresql|postgres(ql)?\+\w+)://`)
	withMySQLDriver = regexp.MustCompile(`(?i)^(jdbc:(mysql|mariadb)|(mysql|mariadb)\+\w+|mysql2)://`)
)

var (
	// driverDSN matches the form of go-sql-driver/mysql, as in user:password@tcp(host:3306)/database.
	driverDSN  = regexp.MustCompile(`(^|@)(tcp[46]?|unix)\([^)]*\)/|@/`)
	withScheme = regexp.MustCompile(`(?i)^([a-z][a-z0-9+.:-]*://|sqlite:)`)
)

// IsPostgres reports whether a store is in PostgreSQL.
func IsPostgres(rawURL string) bool {
	scheme, _ := splitScheme(rawURL)
	return scheme == "postgres" || scheme == "postgresql"
}

// IsMySQL reports whether a store is in MySQL or MariaDB.
func IsMySQL(rawURL string) bool {
	scheme, _ := splitScheme(rawURL)
	return scheme == "mysql" || scheme == "mariadb"
}

// CutOption removes a parameter from a URL and returns its first value. It keeps all other bytes,
// because pgx does not read + as a space.
func CutOption(rawURL, name string) (rest, value string) {
	address, query, _ := strings.Cut(rawURL, "?")
	kept := slices.DeleteFunc(strings.Split(query, "&"), func(parameter string) bool {
		parsed, _ := url.ParseQuery(parameter)
		value = cmp.Or(value, parsed.Get(name))
		return parsed.Has(name)
	})
	if query = strings.Join(kept, "&"); query != "" {
		address += "?" + query
	}
	return address, value
}

// unknownScheme quotes only a valid scheme, because the text before the colon could be a
// password.
func unknownScheme(rawURL, examples string) error {
	scheme, _ := splitScheme(rawURL)
	if !strings.Contains(rawURL, "://") || strings.Trim(scheme, "abcdefghijklmnopqrstuvwxyz0123456789+-.") != "" {
		return fmt.Errorf("this is not a URL: use %s", examples)
	}
	return fmt.Errorf("unknown scheme %s: use %s", scheme, examples)
}

// errUnreadable does not quote the URL, because it may contain a password.
var errUnreadable = errors.New("the URL cannot be parsed: use " + StoreExamples +
	", and percent-encode special characters of the password (@ is %40, / is %2F)")

// hasLostPassword reports whether there is an @ after the host. Then the password has a
// special character that is not encoded, and a client would use part of it as the host.
func hasLostPassword(rawURL string) bool {
	u, err := url.Parse(rawURL)
	if err != nil {
		return false
	}
	return strings.Contains(u.Path, "@") || u.Fragment != "" || (u.User == nil && strings.Contains(u.RawQuery, "@"))
}

// hide returns the text as one line without the URL's password.
func hide(rawURL, text string) string {
	text = strings.Join(strings.Fields(text), " ")
	u, err := url.Parse(rawURL)
	if err != nil {
		return text
	}
	secrets := []string{u.Query().Get("password"), u.Query().Get("sslpassword")}
	if password, ok := u.User.Password(); ok {
		_, encoded, _ := strings.Cut(u.User.String(), ":")
		secrets = append(secrets, password, encoded, url.QueryEscape(password))
	}
	for _, secret := range secrets {
		if secret != "" {
			text = strings.ReplaceAll(text, secret, "[hidden]")
		}
	}
	return text
}

var (
	keyword = regexp.MustCompile(`(?s)^\s*([\w.]+)\s*=\s*(?:'((?:[^'\\]|\\.)*)'|((?:[^\s'\\]|\\.)(?:[^\s\\]|\\.)*)|$)\s*`)
	dotNet  = regexp.MustCompile(`(?i);(host|port|database|user|username|password)(=|$)`) // as in host=db;password=…
	escaped = regexp.MustCompile(`(?s)\\(.)`)
)

// keywordURL converts PostgreSQL's form "host=db dbname=shop" to a URL, so that defaults and the
// hiding of passwords apply to both.
func keywordURL(text string) (rawURL string, ok bool) {
	query := url.Values{}
	for text != "" {
		pair := keyword.FindStringSubmatch(text)
		if pair == nil || (len(query) == 0 && dotNet.MatchString(pair[3])) {
			return "", false
		}
		query.Set(pair[1], escaped.ReplaceAllString(pair[2]+pair[3], "$1"))
		text = text[len(pair[0]):]
	}
	// Without one of these, the text is more likely a mistake such as DATABASE_URL=postgres://….
	ok = slices.ContainsFunc([]string{"host", "port", "dbname", "database", "user", "service"}, query.Has)
	return "postgres:///?" + strings.ReplaceAll(query.Encode(), "+", "%20"), ok
}

var (
	amqpTLSOptions     = []string{"cacertfile", "certfile", "keyfile", "server_name_indication"}
	postgresTLSOptions = []string{"sslrootcert", "sslcert", "sslkey"}
)

// Ignored returns the parts of a URL that its client accepts without an effect, each with the reason.
func Ignored(rawURL string) map[string]string {
	scheme, rawURL := splitScheme(rawURL)
	ignored := map[string]string{}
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
		case strings.EqualFold(options.Get("ssl-mode"), "DISABLED") && (name == "ssl-cert" || name == "ssl-key"):
			ignored["?"+name] = "the connection has no TLS: remove ssl-mode=DISABLED"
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
