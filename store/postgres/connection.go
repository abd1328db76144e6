package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/extraconn"
	"github.com/waybill-go/waybill/internal/storage/primary"
	"github.com/waybill-go/waybill/internal/storage/spare"
	"github.com/waybill-go/waybill/internal/text/parse"
	"github.com/waybill-go/waybill/store/internal/rows"
)

// ownPool is a pool that the store has created.
type ownPool struct {
	pool   *pgxpool.Pool
	pooled atomic.Bool // a pooler is in between
}

// The default sizes of that pool. A transactional receiver needs a connection for each slot.
const (
	ownConns       = 4
	ownConnsWithTx = 16
)

// driverParameters configure lib/pq or bun's driver. pgx would send them to the server, which refuses them.
var driverParameters = []string{
	"binary_parameters", "disable_prepared_binary_result", "fallback_application_name",
	"timeout", "dial_timeout", "read_timeout", "write_timeout",
}

// errURL does not quote the error of pgx, because that can contain a part of the password.
var errURL = errors.New("the URL cannot be used: write postgres://user:password@host:port/database or key=value pairs, " +
	"percent-encode special characters of the password, and check the parameters and their files")

// lostPassword matches an @ after the host. Errors would show parts of the password as host and database.
var lostPassword = regexp.MustCompile(`^postgres(ql)?://[^/?#]*:[^/?#]*(/[^?]*|[/?#][^=]*)@`)

func newOwnPool(url string, reg *waybill.Registry) (*ownPool, error) {
	url = parse.Unquote(url)
	config, err := pgxpool.ParseConfig(url)
	if err != nil || lostPassword.MatchString(url) {
		return nil, errURL
	}
	if !strings.Contains(url, "pool_max_conns") {
		config.MaxConns = connsFor(reg)
	}
	parameters := config.ConnConfig.RuntimeParams
	for _, name := range driverParameters {
		delete(parameters, name)
	}
	parameters["client_encoding"] = cmp.Or(parameters["client_encoding"], "UTF8")
	own := new(ownPool)
	renewCredentials := primary.CurrentCredentials(url)
	config.BeforeConnect = func(ctx context.Context, conn *pgx.ConnConfig) error {
		if own.pooled.Load() {
			conn.DefaultQueryExecMode = pgx.QueryExecModeCacheDescribe
		}
		return renewCredentials(ctx, conn)
	}
	FollowPrimary(config)
	extraconn.ShrinkWhenIdle(config, url)
	own.pool, err = pgxpool.NewWithConfig(context.Background(), config)
	return own, err
}

func connsFor(reg *waybill.Registry) int32 {
	if reg != nil && rows.HasTxReceiver(reg) {
		return ownConnsWithTx
	}
	return ownConns
}

// adaptToPooler turns prepared statements off if the store's own pool is behind a pooler. The URL
// cannot do that, because other drivers refuse the parameter.
func (o *operations) adaptToPooler(ctx context.Context) error {
	if o.own == nil {
		return nil
	}
	pooled, err := o.isPooled(ctx)
	if err != nil {
		return fmt.Errorf("check the connection: %w", err)
	}
	if pooled {
		o.own.pooled.Store(true)
		o.own.pool.Reset()
		o.pool.Reset() // that of the first check
	}
	return nil
}

// FollowPrimary configures your pool to move to the new primary after a failover. Call it just before
// pgxpool.NewWithConfig. If the URL has several hosts, the pool uses the one that accepts writes, and drops its
// connections to an unresponsive server as soon as another one does. [NewFromURL] and the commands do this for you.
//
// Without it, add target_session_attrs=read-write&connect_timeout=2 to the URL, and expect a failover to take about 30
// seconds.
func FollowPrimary(config *pgxpool.Config) { primary.Follow(config) }

// After a switchover, the connections of the pool can still lead to the old primary, which
// accepts no writes or shuts down. New connections reach the new primary.

// reconnectInterval limits how often the pool's connections are replaced, because every call
// fails during a switchover.
const reconnectInterval = 3 * time.Second

// reconnects is when the connections were last replaced.
type reconnects struct {
	mu   sync.Mutex
	last time.Time
}

func (r *reconnects) allow(now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.last.IsZero() && now.Sub(r.last) < reconnectInterval {
		return false
	}
	r.last = now
	return true
}

// reconnectAfter replaces the pool's connections if an error says that the server cannot be
// used. Connections in use are closed when they are returned. This also concerns a pool of the
// application, which could not write through these connections either.
func (o *operations) reconnectAfter(err error) {
	if o.pool != nil && isUnusable(err) && o.reconnects.allow(time.Now()) {
		spare.Reset(o.pool)
	}
}

// reconnectAfterTx is reconnectAfter for a transaction that the application can have made read-only itself.
func (o *operations) reconnectAfterTx(ctx context.Context, tx session, err error) {
	if o.pool != nil && (sqlState(err) != "25006" || !o.acceptsWrites(ctx, tx)) {
		o.reconnectAfter(err)
	}
}

// acceptsWrites reports whether the server of a failed transaction accepts writes. That transaction can run no query.
// From version 14 on, the server reports the two settings by itself. Otherwise another connection has to ask.
func (o *operations) acceptsWrites(ctx context.Context, tx session) bool {
	if checked, ok := tx.(checkedSession); ok {
		tx = checked.session
	}
	own, _ := tx.(pgxSession)
	if tx, ok := own.conn.(pgx.Tx); ok && tx.Conn() != nil {
		reported := tx.Conn().PgConn().ParameterStatus
		if standby := reported("in_hot_standby"); standby != "" {
			return standby == "off" && reported("default_transaction_read_only") == "off"
		}
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second) // the pool can be full
	defer cancel()
	return holds(ctx, pgxSession{o.pool}, writableSQL)
}

// isUnusable reports whether the server accepts no writes, or no connections. The end of one
// session (57P01) says nothing about the others.
func isUnusable(err error) bool {
	// 25006 is a read-only transaction. The others are a crash, and a start or shutdown.
	return errors.Is(err, errStandby) || errors.Is(err, errReadOnly) ||
		slices.Contains([]string{"25006", "57P02", "57P03"}, sqlState(err))
}

// A connection pooler in transaction mode gives each transaction any connection to the
// server. Prepared statements stay behind on the last one, unless the pooler prepares them
// again. Calls would then fail only under load, when they get different connections. No setting
// shows what a pooler does, so Check provokes the fault with two clients.

var errPooler = errors.New("the connection goes through a pooler that does not support prepared statements: " +
	"add default_query_exec_mode=cache_describe to the database's URL")

// checkPooler returns an error if the pool's prepared statements can get lost. With a
// pooler in between, another server process answers than the connection was made to.
func (o *operations) checkPooler(ctx context.Context) error {
	pooled, err := o.isPooled(ctx)
	if err != nil || !pooled {
		return err
	}
	one, err := extraconn.Connect(ctx, o.pool)
	if err != nil {
		return err
	}
	defer one.Close(ctx)
	two, err := extraconn.Connect(ctx, o.pool)
	if err != nil {
		return err
	}
	defer two.Close(ctx)
	return keepsStatements(ctx, one, two)
}

// isPooled reports whether the pool prepares statements behind a pooler.
func (o *operations) isPooled(ctx context.Context) (bool, error) {
	if o.tx != nil {
		return false, nil
	}
	conn, _, err := o.acquire(ctx)
	if err != nil {
		return false, err
	}
	defer conn.Release()
	if conn.Conn().Config().DefaultQueryExecMode != pgx.QueryExecModeCacheStatement {
		return false, nil
	}
	pid, err := serverProcess(ctx, conn.Conn())
	return err == nil && pid != conn.Conn().PgConn().PID(), err
}

// statementTries limits how often the pooler is asked if it always uses one connection.
const statementTries = 5

// keepsStatements has two clients prepare a statement with the same name. If they share a
// connection to the server, the second is refused. If they do not, the first misses its
// statement as soon as it gets the other connection.
func keepsStatements(ctx context.Context, one, two *pgx.Conn) error {
	first, err := prepare(ctx, one)
	if err != nil {
		return err
	}
	second, err := prepare(ctx, two)
	if err != nil || first == second {
		return err
	}
	for range statementTries {
		result := one.PgConn().ExecPrepared(ctx, checkStatement, nil, nil, nil).Read()
		if result.Err != nil {
			return statementError(result.Err)
		}
		if len(result.Rows) == 1 && string(result.Rows[0][0]) != fmt.Sprint(first) {
			return nil // the pooler has prepared it again
		}
		if _, err := serverProcess(ctx, two); err != nil { // the pooler gives out the connection that was used last
			return err
		}
	}
	return nil // each client keeps its connection
}

// checkStatement has a fixed name, so that the pooler's connections keep at most one.
const checkStatement = "waybill_check"

// prepare prepares the statement and returns the server process that has it.
func prepare(ctx context.Context, conn *pgx.Conn) (pid uint32, err error) {
	tx, err := conn.Begin(ctx)
	if err != nil {
		return 0, err
	}
	defer tx.Rollback(ctx)
	pid, err = serverProcess(ctx, conn)
	if err != nil {
		return 0, err
	}
	_, err = conn.PgConn().Prepare(ctx, checkStatement, "SELECT pg_backend_pid()", nil)
	return pid, statementError(err)
}

// statementError recognises that a statement exists already, or does not exist.
func statementError(err error) error {
	refusal, ok := errors.AsType[*pgconn.PgError](err)
	if ok && (refusal.Code == "42P05" || refusal.Code == "26000" || strings.Contains(refusal.Message, checkStatement)) {
		return errPooler
	}
	return err
}

// serverProcess returns the server process that answers. It leaves no prepared statement.
func serverProcess(ctx context.Context, conn *pgx.Conn) (pid uint32, err error) {
	err = conn.QueryRow(ctx, "SELECT pg_backend_pid()", pgx.QueryExecModeExec).Scan(&pid)
	return pid, err
}
