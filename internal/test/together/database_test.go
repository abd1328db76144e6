package together

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// withRole returns a shop whose services have a role and a pool of their own. exec runs statements as the owner, and
// replaces ROLE_ and THIS_ by the names of the role and of the database.
func withRole(t *testing.T) (s *shop, pool *pgxpool.Pool, exec func(statements string)) {
	db := stores.Postgres(t, testDatabase)
	owner, config := db.Pool, db.Pool.Config()
	config.ConnConfig.RuntimeParams["role"] = config.ConnConfig.Database + "_worker"
	names := strings.NewReplacer("ROLE_", config.ConnConfig.RuntimeParams["role"], "THIS_", config.ConnConfig.Database)
	exec = func(statements string) {
		t.Helper()
		must(owner.Exec(context.Background(), "SET transaction_read_only = off;"+names.Replace(statements)))(t)
	}
	exec(`CREATE ROLE ROLE_; GRANT USAGE ON SCHEMA shop TO ROLE_; GRANT USAGE ON ALL SEQUENCES IN SCHEMA shop TO ROLE_;` + grantAll)
	t.Cleanup(func() { exec(`DROP OWNED BY ROLE_; DROP ROLE ROLE_`) })
	s = newShop(t, db) // the tool keeps the owner's pool
	db.Connect(config)
	return s, db.Pool, exec
}

const grantAll = `GRANT ALL ON ALL TABLES IN SCHEMA shop TO ROLE_`

// seenBy returns the kinds and texts of the problems in the status of one program.
func (s *shop) seenBy(st store.Store) (texts string) {
	for _, p := range must(ops.Status(s.Context(), st, nil))(s).Problems {
		if p.Kind != "old_transaction" {
			texts += fmt.Sprintf("%s: %s\n", p.Kind, strings.ReplaceAll(p.Text, "\n", "; "))
		}
	}
	return texts
}

func (s *shop) wantSeen(by store.Store, kind, part string) {
	s.Helper()
	if got := s.seenBy(by); !strings.HasPrefix(got, kind) || !strings.Contains(got, part) || (kind == "") != (got == "") ||
		(kind == "writes_refused" && strings.Count(got, "\n") != 1) {
		s.Errorf("want %s with %q, got:\n%s", kind, part, got)
	}
}

func TestRefusedWritesAreNamed(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		refuse, allow string
		inside        string // the cause in the status of the process
		kind, outside string // in that of another program
	}{
		"read-only": {
			`ALTER DATABASE THIS_ SET default_transaction_read_only = on`, `ALTER DATABASE THIS_ RESET default_transaction_read_only`,
			"default_transaction_read_only", "writes_refused", "default_transaction_read_only",
		},
		"no room for outcomes": {
			`CREATE FUNCTION shop.full() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE disk_full; END';
			 CREATE TRIGGER disk BEFORE INSERT ON shop.history FOR EACH ROW EXECUTE FUNCTION shop.full()`,
			`DROP FUNCTION IF EXISTS shop.full CASCADE`, "disk_full", "writes_refused", "disk_full",
		},
		"one grant": {`REVOKE UPDATE ON shop.delivery FROM ROLE_`, grantAll, "permission denied", "writes_refused", "permission denied"},
		"all grants": { // no heartbeat can report this
			`REVOKE INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA shop FROM ROLE_`, grantAll,
			"permission denied", "no_relay", "was killed or cannot write to the database",
		},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			s, pool, exec := withRole(t)
			defer exec(c.allow)
			slow := then(func(context.Context, string) error { time.Sleep(3 * time.Second); return nil })
			st := s.open(s.receiver("crm", "placed", slow, withLease(10*time.Minute)))
			s.serve(st, bridge.Options{Slots: 1})
			for _, length := range []time.Duration{8 * time.Second, 3 * time.Minute} {
				s.fire(st, "placed", "a", "b", "c", "d", "e", "f")
				time.Sleep(2 * time.Second)
				exec(c.refuse)
				pool.Reset() // only new connections get a setting of the database
				for range length / (8 * time.Second) {
					time.Sleep(8 * time.Second)
					if got := s.seenBy(st); got != "" && (length < time.Minute || !strings.HasPrefix(got, "writes_refused")) {
						t.Errorf("during a refusal of %s: %s", length, got)
					}
				}
				if length > time.Minute {
					s.wantSeen(st, "writes_refused", c.inside)
					s.wantSeen(s.tool, c.kind, c.outside)
					if bridge.Check(t.Context(), st, local.New()) == nil {
						t.Error("the process is ready")
					}
				}
				exec(c.allow)
				time.Sleep(90 * time.Second)
				s.wantSeen(st, "", "")
				s.wantSeen(s.tool, "", "")
				must(0, bridge.Check(t.Context(), st, local.New()))(t)
			}
		})
	}
}

func TestRefusalsBetweenSuccessesAreNoProblem(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, _, exec := withRole(t)
		exec(`CREATE FUNCTION shop.refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE insufficient_privilege; END';
			CREATE TRIGGER one BEFORE INSERT ON shop.history FOR EACH ROW WHEN (NEW.delivery_id % 5 = 0) EXECUTE FUNCTION shop.refuse()`)
		defer exec(`DROP FUNCTION shop.refuse CASCADE`)
		st, _ := s.start(s.receiver("crm", "placed"))
		for n := range 30 {
			s.fire(st, "placed", fmt.Sprint(n))
			time.Sleep(2 * time.Second)
			must(0, bridge.Check(t.Context(), st, local.New()))(t)
		}
	})
}

func TestRefusedWritesOfOneProcessHideNoOtherProblem(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, _, exec := withRole(t)
		st, _ := s.start(s.receiver("crm", "placed"))
		inOwnLane := func(r *waybill.Receiver) { r.Lane = "mail" }
		s.fire(s.open(s.receiver("mail", "sent", inOwnLane)), "sent", "a")
		exec(`REVOKE UPDATE ON shop.delivery FROM ROLE_`)
		defer exec(grantAll)
		s.fire(st, "placed", "a")
		time.Sleep(3 * time.Minute)
		if got := s.seenBy(s.tool); !strings.HasPrefix(got, "writes_refused") || !strings.Contains(got, "mail") {
			t.Errorf("the status has:\n%s", got)
		}
	})
}

// Deliveries continue without heartbeats.
func TestAMissingGrantForHeartbeatsIsNoRefusal(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, _, exec := withRole(t)
		st, _ := s.start(s.receiver("crm", "placed"))
		exec(`REVOKE INSERT ON shop.process FROM ROLE_`)
		time.Sleep(40 * time.Second)
		s.wantSeen(st, "", "")
	})
}

func TestAFullSQLiteFileIsNamed(t *testing.T) {
	bubble.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newShop(t, stores.SQLite(t, testDatabase))
		reg := waybill.NewRegistry("shop")
		fails := then(func(context.Context, string) error { return errors.New(strings.Repeat("long ", 400)) })
		s.receiver("crm", "placed", fails)(reg)
		st := sqlitetest.Memory(t, reg) // the limit is that of a connection, and this store has only one
		s.tool = st
		s.fire(st, "placed", strings.Split("abcdefghijklmnopqrstuvwxyz", "")...)
		must(st.DB().Exec(`PRAGMA max_page_count = 1`))(t)
		s.serve(st, bridge.Options{})
		time.Sleep(time.Minute)
		s.wantSeen(st, "writes_refused", "database or disk is full")
		if err := bridge.Check(t.Context(), st, local.New()); err == nil || !strings.Contains(err.Error(), "is full") {
			t.Errorf("the check returned %v", err)
		}
		must(st.DB().Exec(`PRAGMA max_page_count = 1000000`))(t)
		time.Sleep(time.Minute)
		must(0, bridge.Check(t.Context(), st, local.New()))(t)
	})
}
