//go:build soak

package upgrade_test

import (
	"os/exec"
	"testing"

	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
)

const manyShopTables = `
CREATE TABLE orders (id bigint PRIMARY KEY, poison bool, reserved int DEFAULT 0, mailed int DEFAULT 0, snoozed int DEFAULT 0);
CREATE TABLE outage (refused int);
CREATE TABLE open (id int PRIMARY KEY);
INSERT INTO open VALUES (1);
CREATE TABLE ledger (order_id bigint, account varchar(100), n `

// Each release has to finish the failed calls and the outages that the other one has recorded. Here one release meets an
// outage and the other one sees its end, both in an upgrade and in a rollback.
func TestRollingUpgradeDuringAnOutage(t *testing.T) {
	released, current := buildBoth(t, "manyshop")
	for _, kind := range stores.Kinds() {
		t.Run(kind.Name, func(t *testing.T) {
			b := setup(t, kind.Name)
			source, serial := b.options.URL, "serial"
			switch kind.Name {
			case "mysql":
				source = services.MySQLDSN(b, b.source)
			case "sqlite":
				serial = "integer"
			}
			b.migrate()
			b.exec(manyShopTables + serial + " PRIMARY KEY)")
			b.replaceDuringOutages(source, released, current)
		})
	}
}

func (b *testBundle) replaceDuringOutages(source, released, current string) {
	redis := services.OwnRedis(b)
	start := func(program string) *process.Process {
		p, err := process.Start(exec.Command(program, source, redis.URL))
		b.must(err)
		b.Cleanup(p.Kill)
		return p
	}
	awaitRefusals := func() {
		b.exec("UPDATE outage SET refused = 0")
		poll.Until(b, "calls are refused", func() bool { return b.rows("SELECT count(*) FROM outage WHERE refused >= 10")[0] == "1" })
	}
	shops := []*process.Process{start(released), start(released)}
	replace := func(i int, program string) {
		b.stop(shops[i])
		shops[i] = start(program)
	}
	b.awaitOrders(100)
	for _, program := range []string{current, released, current} {
		b.exec("INSERT INTO outage VALUES (0)")
		awaitRefusals()
		replace(0, program)
		awaitRefusals()
		replace(1, program)
		b.exec("DELETE FROM outage")
		b.awaitOrders(200)
	}
	replace(0, released)
	b.awaitOrders(200)
	b.exec("DELETE FROM open")
	poll.Until(b, "all deliveries have finished", func() bool { return b.rows("SELECT count(*) FROM new.delivery")[0] == "0" })
	for _, shop := range shops {
		b.stop(shop)
	}

	b.Logf("%d orders, of which %d are malformed", b.orders("true"), b.orders("poison"))
	b.equal("orders that weren't reserved exactly once", b.orders("NOT poison AND reserved <> 1"), 0)
	b.equal("orders that weren't mailed exactly once", b.orders("mailed <> 1"), 0)
	b.equal("orders without exactly one entry", b.orders("(SELECT count(*) FROM ledger WHERE order_id = orders.id) <> 1"), 0)
	b.equal("failed deliveries", b.rows("SELECT count(*) FROM new.history WHERE outcome = 'failed'"),
		b.rows("SELECT count(*) FROM orders WHERE poison"))
	b.equal("entries that have passed another one", b.rows(`
SELECT count(*) FROM ledger AS a JOIN ledger AS b ON a.account = b.account AND a.n < b.n AND a.order_id > b.order_id`), []string{"0"})
}
