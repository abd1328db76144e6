//go:build soak

package upgrade_test

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/internal/test/services"
)

const sqlShopTables = `
CREATE TABLE orders (id serial PRIMARY KEY, has_features bool, reserved int DEFAULT 0, mailed int DEFAULT 0, audited int DEFAULT 0);
CREATE TABLE ledger (n serial PRIMARY KEY, order_id bigint, account varchar(100));
CREATE TABLE open (id int PRIMARY KEY);
INSERT INTO open VALUES (1)`

// Released programs are replaced one by one, with a rollback in between. They share their lane with an ordered
// receiver and a subscriber, which only today's programs declare. The first of those migrates under load.
func TestRollingUpgradeOfMySQLAndSQLite(t *testing.T) {
	released, current := buildBoth(t, "sqlshop")
	t.Run("mysql", func(t *testing.T) {
		b := setup(t, "mysql")
		b.exec(sqlShopTables)
		b.replaceShops(services.MySQLDSN(b, b.source), released, current)
	})
	t.Run("sqlite", func(t *testing.T) {
		b := setup(t, "sqlite")
		b.exec(strings.ReplaceAll(sqlShopTables, "serial", "integer"))
		b.replaceShops(b.options.URL, released, current)
	})
}

func (b *testBundle) replaceShops(source, released, current string) {
	redis := services.OwnRedis(b)
	start := func(program string, args ...string) *process.Process {
		args = append([]string{source, redis.URL}, args...)
		p, err := process.Start(exec.Command(program, args...))
		b.must(err)
		b.Cleanup(p.Kill)
		b.awaitOrders(100)
		return p
	}
	older, newer := start(released), start(released)
	for _, command := range [][]string{{current}, {released}, {current, "features"}, {released}} {
		b.stop(older)
		older, newer = newer, start(command[0], command[1:]...)
	}
	b.closeShop()
	b.stop(newer) // its worker delays each entry that it gets, so the ledger has a backlog
	poll.Until(b, "all deliveries have finished", func() bool { return b.rows("SELECT count(*) FROM new.delivery")[0] == "0" })
	b.stop(older)

	b.equal("a migration was left to do", b.migrate(), false)
	b.expectEachOrderOnce()
	b.equal("orders that the subscriber has got twice", b.orders("audited > 1"), 0)
	b.equal("orders of today's programs that the subscriber has missed", b.orders("has_features AND audited = 0"), 0)
	b.equal("orders of today's programs without one entry",
		b.orders("has_features AND (SELECT count(*) FROM ledger WHERE order_id = orders.id) <> 1"), 0)
	b.equal("entries that have passed another one", b.rows(`
SELECT count(*) FROM ledger AS a JOIN ledger AS b ON a.account = b.account AND a.n < b.n AND a.order_id > b.order_id`), []string{"0"})
	b.Logf("%d orders with entries", b.orders("has_features"))
}
