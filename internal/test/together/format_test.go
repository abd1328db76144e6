package together

import (
	"context"
	"strings"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/storage/schema"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
)

// A program without schedule keys or shared rates needs neither format 10 nor grants on its tables. A migration in MySQL
// can't add any to a user who has them table by table. SQLite is left out, because it migrates when it is opened.
func TestFormat10IsOptional(t *testing.T) {
	t.Parallel()
	stores.EachServer(t, func(t *testing.T, db *stores.Database) {
		db.Exec(`DROP TABLE #schedule_key, #shared_rate`)
		db.Exec(`DELETE FROM #version WHERE version = ` + stores.Pick(db, map[string]string{"postgres": "'10'", "mysql": "5"}))
		s := newShop(t, db)
		open := s.grantFormat9()
		wantNoTrouble := func(st store.Store) {
			t.Helper()
			s.finishLongAgo(3)
			stop := s.run(st, seldom)
			defer stop()
			limited{shop: s}.wantWorking(st)
			s.wantOldEvents(0)
			must(0, bridge.Check(t.Context(), st, local.New()))(t)
			must(ops.Schedules(t.Context(), st))(t)
			s.log.Want(t, 0, "level=WARN")
			s.wantHealthy()
		}
		before := open()
		wantNoTrouble(before)

		migrator := s.tool.(interface {
			Migrate(context.Context) (bool, error)
		})
		if !must(migrator.Migrate(t.Context()))(t) {
			t.Fatal("the tables already had format 10")
		}
		wantNoTrouble(before)
		wantNoTrouble(open())
	}, testDatabase)
}

// grantFormat9 creates a role with the manual's grants on the tables of format 9. open opens a store as that role.
func (s *shop) grantFormat9() (open func() store.Store) {
	reg := waybill.NewRegistry()
	s.receiver("crm", "placed")(reg)
	if s.db.Name == "mysql" {
		user, address := services.MySQLUser(s, s.db.URL())
		s.db.Exec(`REVOKE ALL ON * FROM ` + user)
		for _, table := range schema.MySQL("shop").Tables() {
			if name := strings.TrimPrefix(table, "shop_"); schema.MySQLFormatWith(name) < 5 {
				s.db.Exec(`GRANT SELECT, INSERT, UPDATE, DELETE ON #` + name + ` TO ` + user)
			}
		}
		return func() store.Store { return s.openAs(address, reg) }
	}
	role, address := services.PostgresRole(s, s.db.URL())
	s.db.Exec(strings.ReplaceAll(`GRANT USAGE ON SCHEMA shop TO ROLE; GRANT USAGE ON ALL SEQUENCES IN SCHEMA shop TO ROLE;
		GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA shop TO ROLE`, "ROLE", role))
	options := postgres.Options{Namespace: s.db.Namespace, Logger: s.logger}
	return func() store.Store {
		return must(postgres.Open(s.Context(), services.Pool(s, address), reg, options))(s)
	}
}
