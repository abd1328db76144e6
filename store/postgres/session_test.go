package postgres

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
)

// statementCount is a tracer that counts the statements that contain a text.
type statementCount struct {
	atomic.Int64
	part string
}

func (r *statementCount) count(text string) {
	if strings.Contains(text, r.part) {
		r.Add(1)
	}
}

func (r *statementCount) TraceQueryStart(ctx context.Context, _ *pgx.Conn, query pgx.TraceQueryStartData) context.Context {
	r.count(query.SQL)
	return ctx
}

func (r *statementCount) TraceBatchQuery(_ context.Context, _ *pgx.Conn, query pgx.TraceBatchQueryData) {
	r.count(query.SQL)
}

func (*statementCount) TraceBatchStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceBatchStartData) context.Context {
	return ctx
}
func (*statementCount) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}
func (*statementCount) TraceBatchEnd(context.Context, *pgx.Conn, pgx.TraceBatchEndData) {}

func TestChecksOfUnchangedLocksRarelyReadTheStatistics(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b, reads := setup(t, 1), &statementCount{part: serverSQL}
		config := services.PoolConfig(t, b.pool.Config().ConnString())
		config.ConnConfig.Tracer = reads
		pool, err := pgxpool.NewWithConfig(t.Context(), config)
		if err != nil {
			t.Fatal(err)
		}
		defer pool.Close()
		s, err := Open(t.Context(), pool, orders())
		if err != nil {
			t.Fatal(err)
		}
		check := func(when string, wantReads int64, wantEnded int, sessions ...int64) {
			t.Helper()
			for range 3 {
				ended, err := s.operations.EndedSessions(t.Context(), sessions)
				if err != nil || ended.Server == "" || len(ended.Sessions) != wantEnded {
					t.Fatalf("%s: got %+v and the error %v", when, ended, err)
				}
			}
			if got := reads.Swap(0); got != wantReads {
				t.Errorf("%s: read the statistics %d times, want %d", when, got, wantReads)
			}
		}
		count(t, b.pool, `SELECT count(*) FROM pg_advisory_lock(1), pg_advisory_lock(2) AS other`)
		check("at first", 1, 0, 1)
		check("with another lock", 1, 0, 2)
		check("with both", 0, 0, 1, 2)
		count(t, b.pool, `SELECT count(*) FROM pg_advisory_unlock(1)`)
		check("after one has ended", 1, 1, 1, 2)
		time.Sleep(time.Minute)
		check("a minute later", 1, 1, 1, 2)
	})
}
