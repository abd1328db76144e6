package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/connect/primary"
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
		if mistake := parse.URLMistake(url); mistake != nil {
			return nil, mistake
		}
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

// closePool waits at most a second, because closing waits for a server that does not answer.
func closePool(pool *pgxpool.Pool) {
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		pool.Close()
	}()
	select {
	case <-closed:
	case <-time.After(time.Second):
	}
}
