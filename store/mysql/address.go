package mysql

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"os"
	"regexp"
	"strings"

	"github.com/go-sql-driver/mysql"

	"github.com/waybill-go/waybill/internal/base/panics"
	"github.com/waybill-go/waybill/internal/text/secrets"
)

// errUnreadable does not quote the address, because it may contain a password.
var errUnreadable = errors.New("the address cannot be parsed: use user:password@tcp(host:3306)/database, or " +
	"mysql://user:password@host:3306/database with special characters of the password percent-encoded (@ is %40, / is %2F)")

var (
	urlScheme = regexp.MustCompile(`(?i)^(mysql|mariadb)://`)
	// driverHost marks a DSN after a scheme, as golang-migrate has it.
	driverHost = regexp.MustCompile(`(^|@)(tcp|tcp4|tcp6|unix)\([^)]*\)/`)
)

// configOf reads a DSN or a URL.
func configOf(address string, options Options) (config *mysql.Config, err error) {
	scheme := urlScheme.FindString(address)
	switch dsn := address[len(scheme):]; {
	case scheme != "" && !driverHost.MatchString(dsn):
		config, err = parseURL(address)
	default:
		config, err = parseDSN(dsn)
	}
	if err != nil {
		return nil, err
	}
	config.Logger = driverLog{options.Logger}
	if options.Configure != nil {
		if err := options.Configure(config); err != nil {
			return nil, fmt.Errorf("configure the driver: %w", err)
		}
	}
	if config.DBName == "" {
		return nil, errors.New("the address names no database: add the one with your tables, as in …:3306/shop")
	}
	return config, nil
}

// parseDSN first reads the DSN without its options, because only the errors about options are safe to show. The driver
// splits at the last slash, so the password is before it.
func parseDSN(dsn string) (config *mysql.Config, err error) {
	defer panics.Catch(&err) // the driver panics at the option strict
	slash := strings.LastIndex(dsn, "/")
	name, options, _ := strings.Cut(dsn[slash+1:], "?")
	bare, err := mysql.ParseDSN(dsn[:slash+1] + name)
	isAfterHost := bare != nil && (strings.Contains(name, "@") || (bare.User == "" && strings.Contains(options, "@")))
	if err != nil || isAfterHost || strings.ContainsAny(bare.Net, ":/") {
		return nil, errUnreadable
	}
	config, err = mysql.ParseDSN(dsn)
	if err != nil {
		return nil, fmt.Errorf("an option of the address cannot be used: %w", secrets.New(bare.Passwd).HideError(err))
	}
	for name := range config.Params { // the driver would send SET password = … to the server
		if strings.EqualFold(name, "password") {
			return nil, errors.New("a DSN has no option password: write user:password@ before the host")
		}
	}
	return config, nil
}

// parseURL accepts the options of the driver, and those for TLS and sockets of the mysql client.
func parseURL(address string) (*mysql.Config, error) {
	u, err := url.Parse(address)
	if err != nil || strings.Contains(u.Path, "@") || u.Fragment != "" || (u.User == nil && strings.Contains(u.RawQuery, "@")) {
		return nil, errUnreadable
	}
	query, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		return nil, errors.New("an option of the URL has a ; or a % that is not percent-encoded")
	}
	cut := func(name string) string {
		defer query.Del(name)
		return query.Get(name)
	}
	socket, user, password := cut("socket"), cut("user"), cut("password")
	secure := tlsOptions{mode: cut("ssl-mode"), ca: cut("ssl-ca"), cert: cut("ssl-cert"), key: cut("ssl-key")}

	host := "tcp(" + net.JoinHostPort(cmp.Or(u.Hostname(), "localhost"), cmp.Or(u.Port(), "3306")) + ")"
	// The driver does not decode the commas in a list of character sets.
	config, err := parseDSN(host + "/?" + strings.ReplaceAll(query.Encode(), "%2C", ","))
	if err != nil {
		return nil, err
	}
	inURL, _ := u.User.Password()
	config.User, config.Passwd = cmp.Or(u.User.Username(), user), cmp.Or(inURL, password)
	config.DBName = strings.TrimPrefix(u.Path, "/")
	if socket != "" {
		config.Net, config.Addr = "unix", socket
	}
	switch {
	case !query.Has("tls"):
		return config, secure.apply(config, u.Hostname())
	case secure != tlsOptions{}:
		return nil, errors.New("the URL has both tls and options that begin with ssl-: remove tls")
	}
	return config, nil
}

// tlsOptions have the meanings of the mysql client. The last three are files.
type tlsOptions struct{ mode, ca, cert, key string }

func (o tlsOptions) apply(config *mysql.Config, host string) (err error) {
	mode := strings.ToUpper(o.mode)
	switch {
	case mode == "" && o.ca != "":
		mode = "VERIFY_CA"
	case mode == "":
		mode = "PREFERRED"
	case o.ca != "" && !strings.HasPrefix(mode, "VERIFY_"):
		return fmt.Errorf("ssl-ca has no effect with ssl-mode=%s: use VERIFY_CA or VERIFY_IDENTITY", mode)
	}
	secure := &tls.Config{ServerName: host, InsecureSkipVerify: true}
	if secure.RootCAs, err = readAuthorities(o.ca); err != nil {
		return err
	}
	if o.cert != "" || o.key != "" {
		certificate, err := tls.LoadX509KeyPair(o.cert, o.key)
		if err != nil {
			return fmt.Errorf("read ssl-cert and ssl-key: %w", err)
		}
		secure.Certificates = []tls.Certificate{certificate}
	}

	switch mode {
	case "DISABLED":
		return nil
	case "PREFERRED":
		config.AllowFallbackToPlaintext = true
	case "REQUIRED":
	case "VERIFY_CA":
		secure.VerifyConnection = func(state tls.ConnectionState) error { return verifyChain(state, secure.RootCAs) }
	case "VERIFY_IDENTITY":
		secure.InsecureSkipVerify = false
	default:
		return fmt.Errorf("ssl-mode %.20q is unknown: use DISABLED, PREFERRED, REQUIRED, VERIFY_CA or VERIFY_IDENTITY", o.mode)
	}
	config.TLS = secure
	return nil
}

// readAuthorities returns nil, which means those of the system, for an empty path.
func readAuthorities(path string) (*x509.CertPool, error) {
	if path == "" {
		return nil, nil
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read ssl-ca: %w", err)
	}
	authorities := x509.NewCertPool()
	if !authorities.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("read ssl-ca: %s has no certificate in the format PEM", path)
	}
	return authorities, nil
}

// verifyChain checks who has signed the server's certificate, but not the name in it.
func verifyChain(state tls.ConnectionState, authorities *x509.CertPool) error {
	options := x509.VerifyOptions{Roots: authorities, Intermediates: x509.NewCertPool()}
	for _, certificate := range state.PeerCertificates[1:] {
		options.Intermediates.AddCert(certificate)
	}
	if _, err := state.PeerCertificates[0].Verify(options); err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: state.PeerCertificates, Err: err}
	}
	return nil
}

// driverLog keeps the driver from writing to standard error. The calls that fail return errors anyway.
type driverLog struct{ log *slog.Logger }

func (l driverLog) Print(values ...any) {
	l.log.Debug("the MySQL driver has reported an error", "error", fmt.Sprint(values...))
}
