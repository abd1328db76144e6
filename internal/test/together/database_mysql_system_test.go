//go:build system || soak

package together

import (
	"context"
	"database/sql"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/storage/schema"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
)

func TestStatusMendsARevokedGrantInMySQL(t *testing.T) {
	t.Parallel()
	for _, revoked := range []string{"UPDATE ON shop_delivery", "INSERT ON shop_history", "SELECT ON shop_incoming"} {
		bubble.Run(t, revoked, func(t *testing.T) {
			s := newShop(t, stores.MySQL(t, testDatabase))
			exec := func(statements string) { services.MySQLExec(t, s.db.URL(), statements) }
			user, address := services.MySQLUser(t, s.db.URL())
			grants := `REVOKE ALL ON * FROM ` + user
			for _, table := range schema.MySQL("shop").Tables() {
				grants += fmt.Sprintf(`; GRANT SELECT, INSERT, UPDATE, DELETE ON %s TO %s`, table, user)
			}
			exec(grants)
			reg := waybill.NewRegistry("shop")
			s.receiver("crm", "placed", withLease(10*time.Minute))(reg)
			st := s.openAs(address, reg)
			s.serve(st, bridge.Options{})

			exec(`REVOKE ` + revoked + ` FROM ` + user)
			s.fire(st, "placed", "a")
			time.Sleep(time.Minute)
			s.wantSeen(s.tool, "writes_refused", "command denied")
			s.wantSeen(st, "writes_refused", "command denied")
			privilege, table, _ := strings.Cut(revoked, " ON ")
			fix := must(ops.Status(t.Context(), s.tool, nil))(t).Problems[0].Fix
			if !strings.HasPrefix(fix, "GRANT "+privilege+" ON ") || !strings.HasSuffix(fix, table+" TO '"+user+"'@'%';") {
				t.Fatalf("the advice is %s", fix)
			}
			exec(fix)
			time.Sleep(time.Minute)
			s.wantSeen(s.tool, "", "")
			s.wantSeen(st, "", "")
			must(0, bridge.Check(t.Context(), st, local.New()))(t)
			s.wantRuns("a")
			inside, tx := s.db.Begin(s.tool)
			defer tx.Rollback()
			s.wantSeen(inside, "", "")
		})
	}
}

// The process keeps the connections that it has, but gets none for the transactions of its receiver.
func TestStatusNamesTheConnectionLimitOfAUserInMySQL(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newShop(t, stores.MySQL(t, testDatabase))
		user, address := services.MySQLUser(t, s.db.URL())
		limit := func(n int) {
			services.MySQLExec(t, s.db.URL(), fmt.Sprintf(`ALTER USER %s WITH MAX_USER_CONNECTIONS %d`, user, n))
		}
		// The optional grant below works around a known fault on MySQL. The store closes a connection whose query was denied,
		// and can't open another at the limit. The status can then only say that the worker has lost its database.
		services.MySQLExec(t, s.db.URL(), fmt.Sprintf(`/*!80000 GRANT SELECT ON performance_schema.data_lock_waits TO %s */`, user))
		limit(100) // the server counts only the connections that begin with a limit
		reg := waybill.NewRegistry("shop")
		waybill.Declare[job](reg, "placed")
		waybill.OnTx(reg, "crm", func(context.Context, *sql.Tx, job) error { return nil })
		st := s.openAs(address, reg)
		s.serve(st, bridge.Options{})
		producer := s.db.Open(reg)

		for _, length := range []time.Duration{5 * time.Second, time.Minute} {
			limit(1)
			must(producer.FireAll(t.Context(), job{"a"}))(t)
			time.Sleep(length)
			if length == time.Minute {
				s.wantSeen(s.tool, "pool_full", "raise that limit with ALTER USER")
				s.wantSeen(st, "pool_full", "max_user_connections")
			}
			limit(100)
			if length < time.Minute {
				time.Sleep(15 * time.Second)
				s.wantSeen(s.tool, "", "")
			}
			time.Sleep(time.Minute)
			s.wantSeen(s.tool, "", "")
			s.wantSeen(st, "", "")
		}
		if n := s.db.Count("history WHERE outcome = 'succeeded' AND attempts = 1"); n != 2 {
			t.Errorf("%d of 2 deliveries have succeeded without losing an attempt", n)
		}
	})
}
