//go:build system || soak

package turns_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/waybill-go/waybill/store/postgres"
)

func TestWaitNamesItsKey(t *testing.T) {
	t.Parallel()
	b := onPostgres(t, ordered())
	names := func(what string, err error, code string) {
		t.Helper()
		if refusal, ok := errors.AsType[*pgconn.PgError](err); code != "" && (!ok || refusal.Code != code) {
			t.Errorf("%s: the error is %v, want the code %s", what, err, code)
		}
		if err == nil || !strings.Contains(err.Error(), `"acme"`) {
			t.Errorf("%s: the error does not name the key: %v", what, err)
		}
	}
	fire := func(ctx context.Context, tx pgx.Tx) error {
		_, err := b.store.Fire(ctx, tx, job{"acme2"})
		return err
	}
	snapshot := b.begin(pgx.RepeatableRead)
	must(snapshot.Exec(t.Context(), "SELECT 1"))(t)
	b.fire("acme1")
	names("REPEATABLE READ", fire(t.Context(), snapshot), "40001")

	holder := b.begin(pgx.ReadCommitted)
	b.fireIn(holder, "acme1")
	for setting, code := range map[string]string{"lock_timeout": "55P03", "statement_timeout": "57014"} {
		tx := b.begin(pgx.ReadCommitted)
		must(tx.Exec(t.Context(), "SET LOCAL "+setting+" = '300ms'"))(t)
		names(setting, fire(t.Context(), tx), code)
	}

	victim := b.begin(pgx.ReadCommitted)
	b.fireIn(victim, "zeta1")
	must(holder.Exec(t.Context(), "SET LOCAL deadlock_timeout = '1h'"))(t)
	fired := make(chan error, 1)
	go func() {
		_, err := b.store.Fire(t.Context(), holder, job{"zeta2"})
		fired <- err
	}()
	b.awaitLockWait()
	names("deadlock", fire(t.Context(), victim), "40P01")
	must(0, <-fired)(t)

	short, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	names("the caller's deadline", fire(short, b.begin(pgx.ReadCommitted)), "")

	options := postgres.Options{Namespace: "shop", Timeout: 2 * time.Second}
	_, err := must(postgres.Open(t.Context(), b.db.Pool, ordered(), options))(t).FireAll(t.Context(), job{"b1"}, job{"acme3"})
	if names("the store's timeout", err, ""); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("the error is %v, want a deadline", err)
	}
}
