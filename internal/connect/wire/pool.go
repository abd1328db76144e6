package wire

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill/internal/storage/extraconn"
	"github.com/waybill-go/waybill/internal/storage/primary"
	"github.com/waybill-go/waybill/internal/text/parse"
)

const (
	minConns       = 4 // for a few parallel calls
	connectTimeout = primary.ConnectTimeout
)

// openPool connects once to find errors early, and then opens a pool with at least conns
// connections.
func openPool(ctx context.Context, rawURL, name string, conns int) (*pgxpool.Pool, error) {
	config, err := poolConfig(rawURL, name, conns)
	if err != nil {
		return nil, err
	}
	pooled, err := behindPooler(ctx, config.ConnConfig)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if err != nil {
		return nil, explain(rawURL, config.ConnConfig, err)
	}
	if pooled && !strings.Contains(rawURL, "default_query_exec_mode=") {
		config.ConnConfig.DefaultQueryExecMode = pgx.QueryExecModeCacheDescribe
	}
	return pgxpool.NewWithConfig(context.WithoutCancel(ctx), config)
}

// poolOptions are the options that pgx reads. It sends unknown ones to the server.
var poolOptions = map[string]parse.Translator{
	"connect_timeout":               parse.ToCount(time.Second),
	"pool_max_conns":                parse.ToGo(parse.Int),
	"pool_min_conns":                parse.ToGo(parse.Int),
	"pool_min_idle_conns":           parse.ToGo(parse.Int),
	"statement_cache_capacity":      parse.ToGo(parse.Int),
	"description_cache_capacity":    parse.ToGo(parse.Int),
	"pool_max_conn_lifetime":        parse.ToGo(parse.Duration),
	"pool_max_conn_lifetime_jitter": parse.ToGo(parse.Duration),
	"pool_max_conn_idle_time":       parse.ToGo(parse.Duration),
	"pool_health_check_period":      parse.ToGo(parse.PositiveDuration), // pgx panics at 0
	"pool_ping_timeout":             parse.ToGo(parse.Duration),
}

func poolConfig(rawURL, name string, conns int) (*pgxpool.Config, error) {
	if hasLostPassword(rawURL) || atInPassword.MatchString(rawURL) {
		return nil, errUnreadable
	}
	rawURL, err := parse.URLOptions(rawURL, poolOptions)
	if err != nil {
		return nil, fmt.Errorf("the URL cannot be used: %w", err)
	}
	config, err := pgxpool.ParseConfig(rawURL)
	// Package url refuses several hosts, which pgx accepts.
	if _, wrong := url.Parse(rawURL); wrong != nil && (err != nil || !strings.Contains(rawURL, ",")) {
		return nil, errUnreadable
	}
	if err != nil {
		text := hide(rawURL, err.Error())
		if _, reason, ok := strings.Cut(text, "`: "); ok { // pgx repeats the URL before it
			text = reason
		}
		return nil, fmt.Errorf("the URL cannot be used: %s", text)
	}
	if !strings.Contains(rawURL, "pool_max_conns=") {
		config.MaxConns = minConns
	}
	config.MaxConns = max(config.MaxConns, int32(conns), minConns)
	if !strings.Contains(rawURL, "connect_timeout=") {
		config.ConnConfig.ConnectTimeout = connectTimeout
	}
	extraconn.ShrinkWhenIdle(config, rawURL)
	settings := config.ConnConfig.RuntimeParams
	settings["application_name"] = cmp.Or(settings["application_name"], name)
	settings["client_encoding"] = cmp.Or(settings["client_encoding"], "UTF8")
	config.BeforeConnect = primary.CurrentCredentials(rawURL)
	chosen := config.ConnConfig.ValidateConnect
	primary.Follow(config)
	if strings.Contains(rawURL, "target_session_attrs=") {
		config.ConnConfig.ValidateConnect = chosen
	}
	return config, nil
}

// atInPassword matches URLs that different versions of pgx split at different places.
var atInPassword = regexp.MustCompile(`^[^/]*//[^/?]*@[^/?]*@`)

// behindPooler reports whether a pooler such as PgBouncer is between the program and the
// server. Prepared statements fail there, because each transaction can use another
// connection. A server reports the id of its process at the login. A pooler reports another
// id than that of the process that runs a query.
func behindPooler(ctx context.Context, config *pgx.ConnConfig) (bool, error) {
	config = config.Copy()
	config.ConnectTimeout = cmp.Or(config.ConnectTimeout, connectTimeout) // pgx applies it to each address
	conn, err := pgx.ConnectConfig(ctx, config)
	if err != nil {
		return false, err
	}
	ctx, cancel := context.WithTimeout(ctx, max(config.ConnectTimeout, connectTimeout))
	defer cancel()
	defer conn.Close(ctx)
	var pid uint32
	err = conn.QueryRow(ctx, "SELECT pg_backend_pid()", pgx.QueryExecModeExec).Scan(&pid)
	return pid != conn.PgConn().PID(), err
}

// explain returns an error with the reason and a remedy.
func explain(rawURL string, config *pgx.ConnConfig, err error) error {
	var refused *pgconn.PgError
	var notTLS tls.RecordHeaderError
	var reason, remedy string
	switch {
	case strings.Contains(err.Error(), "read only connection"): // pgx has no type for it
		reason, remedy = "no host accepts writes", "promote one of the servers, or add the primary to the URL; "+
			"if you only want to read, add target_session_attrs=any"
	case errors.As(err, &refused):
		reason, remedy = refused.Message, remedyFor(refused)
	case errors.Is(err, syscall.ECONNREFUSED), errors.Is(err, syscall.ENOENT):
		reason, remedy = "connection refused", "start PostgreSQL, or correct the host and port in the URL"
	case strings.Contains(err.Error(), "server refused TLS connection"), errors.As(err, &notTLS):
		reason, remedy = "the server does not support TLS", "add ?sslmode=disable to the URL if you trust the network"
	case errors.Is(err, context.DeadlineExceeded), pgconn.Timeout(err):
		reason, remedy = "no answer", "check that it runs and that no firewall blocks it; if it is a pooler, its pool may be full, so try the database directly"
	default:
		reason, remedy = err.Error(), "correct the URL"
	}
	return fmt.Errorf("connect to PostgreSQL at %s: %s: %s", place(config), hide(rawURL, reason), remedy)
}

// remedyFor returns the remedy for an error of the server.
func remedyFor(refused *pgconn.PgError) string {
	switch refused.Code {
	case "42704", "42602", "55P02", "22023": // pgx sends each option that it doesn't know to the server, as a setting
		return "remove or correct this option in the URL, or in PGOPTIONS"
	case "28P01", "28000":
		return "correct the user and password in the URL, or the server's pg_hba.conf"
	case "3D000":
		return "create the database with createdb, or correct its name in the URL"
	case "08P01":
		return "remove the setting from the URL and set it for the role, " +
			"or add it to ignore_startup_parameters of the pooler"
	}
	return "see the server's log"
}

func place(config *pgx.ConnConfig) string {
	var places []string
	first := []*pgconn.FallbackConfig{{Host: config.Host, Port: config.Port}}
	for _, host := range slices.Concat(first, config.Fallbacks) {
		if strings.HasPrefix(host.Host, "/") { // the folder of a socket
			places = append(places, host.Host)
		} else {
			places = append(places, net.JoinHostPort(host.Host, strconv.Itoa(int(host.Port))))
		}
	}
	return strings.Join(slices.Compact(places), ", ")
}
