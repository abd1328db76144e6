package load

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill/bench/internal/system"
)

// Idle counts the requests of a system without jobs. It first waits a little longer than it measures, because
// PostgreSQL counts the transactions of the start up to 10 s late, and a process may poll less often after a quiet time.
func (l Load) Idle(ctx context.Context, s system.System) (Sample, error) {
	return l.measure(ctx, func(ctx context.Context, r *run) (Sample, error) {
		app, err := r.open(ctx, s, func() {})
		if err != nil {
			return nil, err
		}
		var sample Sample
		err = during(ctx, app.Serve, func(ctx context.Context) (err error) {
			sample, err = r.idleRequests(ctx, l.Length)
			return err
		})
		return sample, err
	})
}

func (r *run) idleRequests(ctx context.Context, length time.Duration) (Sample, error) {
	options, err := redis.ParseURL(r.Redis)
	if err != nil {
		return nil, errors.New("the URL of Redis is not valid")
	}
	client := redis.NewClient(options)
	defer client.Close()
	sleep(ctx, length*6/5)
	before, err := r.requests(ctx, client)
	if err != nil {
		return nil, err
	}
	sleep(ctx, length)
	after, err := r.requests(ctx, client)
	return growth(before, after, length.Seconds()), err
}

// requests returns the totals so far. On PostgreSQL it connects to another database, so that it is not counted.
func (r *run) requests(ctx context.Context, client *redis.Client) (Sample, error) {
	if r.OnMySQL {
		statements, err := r.statusOfMySQL(ctx, "Questions")
		return Sample{Statements: statements}, err
	}
	conn, err := pgx.Connect(ctx, r.Postgres)
	if err != nil {
		return nil, err
	}
	defer conn.Close(ctx)
	var transactions float64
	err = conn.QueryRow(ctx, "SELECT (xact_commit + xact_rollback)::float8 FROM pg_stat_database WHERE datname = $1",
		r.env.Pool.Config().ConnConfig.Database).Scan(&transactions)
	info := client.InfoMap(ctx, "stats")
	if err := errors.Join(err, info.Err()); err != nil {
		return nil, err
	}
	commands, err := strconv.ParseFloat(info.Item("Stats", "total_commands_processed"), 64)
	return Sample{Transactions: transactions, RedisCommands: commands}, err
}
