package postgres

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/store"
)

// openUnique returns the store with a receiver that has a target for each pair of keys.
func (b *testBundle) openUnique() *Store {
	b.Helper()
	reg := orders()
	waybill.Declare[uniqueJob](reg, "job")
	waybill.OnEach(reg, "job", func(_ context.Context, event uniqueJob) (targets []waybill.Target, err error) {
		for _, keys := range event {
			targets = append(targets, waybill.Target{Name: "to " + keys[0] + keys[1], UniqueKeys: keys[:]})
		}
		return targets, nil
	}, func(context.Context, uniqueJob, string) error { return nil })
	s, err := newStore(b.pool, reg)
	if err != nil {
		b.Fatal(err)
	}
	return s
}

type uniqueJob [][2]string

func TestFireARefusedKeyInTheCallersTransaction(t *testing.T) {
	t.Parallel()
	inEachTx(t, func(t *testing.T, b *testBundle, begin func() callersTx) {
		s := b.openUnique()
		holder, err := s.FireNow(t.Context(), uniqueJob{{"", `k"1\,{}`}})
		if err != nil {
			t.Fatal(err)
		}
		tx := begin()
		id, err := s.Fire(t.Context(), tx.Tx, uniqueJob{{"free", ""}, {"", ""}, {"also free", `k"1\,{}`}})
		var duplicate *waybill.DuplicateError
		if id != holder || !errors.As(err, &duplicate) || duplicate.Key != `k"1\,{}` {
			t.Errorf("a key of event %d is in use: got %d, %v", holder, id, err)
		}
		if _, err := s.Fire(t.Context(), tx.Tx, uniqueJob{{"free", ""}}); err != nil {
			t.Error(err)
		}
		if err := errors.Join(tx.exec("INSERT INTO stock VALUES (1)"), tx.commit()); err != nil {
			t.Fatal(err)
		}
		events := count(t, b.pool, "SELECT count(*) FROM waybill.event")
		if rows := count(t, b.pool, "SELECT count(*) FROM waybill.delivery"); events != 2 || rows != 2 {
			t.Errorf("%d events and %d deliveries, want 2 of each", events, rows)
		}
	})
}

// A transaction with an old snapshot cannot see who has the key. It must not go on without it.
func TestFireAKeyThatTheSnapshotDoesNotShow(t *testing.T) {
	t.Parallel()
	for _, level := range []pgx.TxIsoLevel{pgx.ReadCommitted, pgx.RepeatableRead, pgx.Serializable} {
		bubble.Run(t, string(level), func(t *testing.T) {
			b := setup(t, 2)
			s := b.openUnique()
			tx, err := b.pool.BeginTx(t.Context(), pgx.TxOptions{IsoLevel: level})
			if err != nil {
				t.Fatal(err)
			}
			defer tx.Rollback(context.Background())
			run(t, tx, "SELECT count(*) FROM stock") // takes the snapshot
			if _, err := s.FireNow(t.Context(), uniqueJob{{"k", ""}}); err != nil {
				t.Fatal(err)
			}
			_, err = s.Fire(t.Context(), tx, uniqueJob{{"k", ""}})
			if level == pgx.ReadCommitted && !errors.Is(err, waybill.ErrDuplicate) {
				t.Errorf("got %v, want ErrDuplicate", err)
			}
			if level != pgx.ReadCommitted && !isConflict(err) {
				t.Errorf("got %v, want an error that says to begin the transaction again", err)
			}
		})
	}
}

// settlingSession settles the delivery with the key after its second call begins.
type settlingSession struct {
	session
	calls  int
	settle func()
}

func (s *settlingSession) send(ctx context.Context, statements []statement) error {
	if s.calls++; s.calls == 2 {
		s.settle()
	}
	return s.session.send(ctx, statements)
}

func TestFireAKeyThatIsSettledAtTheSameTime(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, 3)
		s := b.openUnique()
		if _, err := s.FireNow(t.Context(), uniqueJob{{"k", ""}}); err != nil {
			t.Fatal(err)
		}
		if err := pgx.BeginFunc(t.Context(), b.pool, func(tx pgx.Tx) error {
			racing := &settlingSession{session: pgxSession{tx}, settle: func() {
				if _, _, err := s.Cancel(t.Context(), store.Filter{}); err != nil {
					t.Error(err)
				}
			}}
			_, err := s.operations.fire(t.Context(), racing, tx, []any{uniqueJob{{"k", ""}}}, &assumptions{})
			return err
		}); err != nil {
			t.Error(err)
		}
		if n := count(t, b.pool, "SELECT count(*) FROM waybill.delivery WHERE unique_key_1 = 'k'"); n != 1 {
			t.Errorf("%d deliveries with the key, want 1", n)
		}
	})
}

// An update that is not HOT adds an entry to every index.
func TestUniqueKeysKeepUpdatesHot(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, 2)
		s := b.openUnique()
		if _, err := s.FireNow(t.Context(), uniqueJob{{"k", "l"}}); err != nil {
			t.Fatal(err)
		}
		messages := claimIn(t, s, 1, "job")
		tx, err := b.pool.Begin(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer tx.Rollback(context.Background())
		taken, err := s.WithTx(tx).Take(t.Context(), waybill.TakeRequest{Worker: "worker", Messages: messages})
		if err != nil || len(taken) != 1 {
			t.Fatalf("took %d rows: %v", len(taken), err)
		}
		if held, err := s.WithTx(tx).Extend(t.Context(), taken[0].Claim(), time.Hour); err != nil || !held {
			t.Fatalf("extended: %t, %v", held, err)
		}
		const inPlace = "SELECT n_tup_hot_upd FROM pg_stat_xact_user_tables WHERE schemaname = 'waybill' AND relname = 'delivery'"
		if n := count(t, tx, inPlace); n != 2 {
			t.Errorf("%d of 2 updates are HOT", n)
		}
	})
}

// The role has the permissions of docs/postgres.md.
func TestFireWithFewRights(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, 1)
		role := "waybill_web_" + b.pool.Config().ConnConfig.Database
		quoted := pgx.Identifier{role}.Sanitize()
		run(t, b.pool, "CREATE ROLE "+quoted)
		t.Cleanup(func() {
			run(t, b.pool, "DROP OWNED BY "+quoted+" CASCADE")
			run(t, b.pool, "DROP ROLE "+quoted)
		})
		page, err := os.ReadFile("../../docs/postgres.md")
		if err != nil {
			t.Fatal(err)
		}
		grant := func(comment string) {
			_, grants, _ := strings.Cut(string(page), comment)
			grants, _, _ = strings.Cut(grants, "\n\n")
			run(t, b.pool, comment+strings.NewReplacer("shop_web", quoted, "```", "").Replace(grants))
		}
		grant("-- applications that only fire")
		config := b.pool.Config()
		config.ConnConfig.RuntimeParams["role"] = role
		web := &testBundle{T: t, pool: newPoolOf(t, config)}
		s := web.openUnique()
		if _, err := s.FireNow(t.Context(), orderPlaced{1}); err != nil {
			t.Errorf("without unique keys: %v", err)
		}
		if _, err := s.FireNow(t.Context(), uniqueJob{{"k", ""}}); sqlState(err) != "42501" {
			t.Errorf("with a unique key: %v, want a missing right before the first conflict", err)
		}
		grant("-- and if their deliveries have unique keys")
		holder, err := s.FireNow(t.Context(), uniqueJob{{"k", ""}})
		if err != nil {
			t.Fatal(err)
		}
		if id, err := s.FireNow(t.Context(), uniqueJob{{"k", ""}}); id != holder || !errors.Is(err, waybill.ErrDuplicate) {
			t.Errorf("a key of event %d is in use: got %d, %v", holder, id, err)
		}

		grant("-- and if they enqueue Asynq tasks")
		if _, err := s.FireNow(t.Context(), uniqueJob{{"", "expired"}}); err != nil {
			t.Fatal(err)
		}
		rows, _, err := s.TaskRows(nil)
		if err != nil {
			t.Fatal(err)
		}
		if free, err := rows.FreeKey(t.Context(), "expired", func(map[string]string) bool { return true }); !free || err != nil {
			t.Errorf("the key is free: %t, %v", free, err)
		}
		if _, _, err := b.store.Cancel(t.Context(), store.Filter{IDs: []int64{1}}); err != nil {
			t.Fatal(err)
		}
		if cancelled, err := rows.Cancelled(t.Context(), 1); !cancelled || err != nil {
			t.Errorf("the delivery is cancelled: %t, %v", cancelled, err)
		}
	})
}
