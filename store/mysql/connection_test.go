package mysql_test

import (
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/test/fault"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
)

// After a failover, idle connections still lead to the old primary. Each would cost another timeout, and one that only
// reads would never be refused.
func TestOneConnectionToAnOldPrimaryReplacesAll(t *testing.T) {
	t.Parallel()
	for name, fail := range map[string]func(*shop, *fault.Proxy){
		"silent": func(_ *shop, proxy *fault.Proxy) { proxy.Hold() },
		"read-only": func(s *shop, _ *fault.Proxy) {
			services.MySQLExec(s.T, s.url, `CREATE TRIGGER refuse BEFORE INSERT ON waybill_pause FOR EACH ROW
				SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = 1290`)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inShop(t, "mysql", func(s *shop) {
				server := services.MySQLConfig(s.T, s.url).Addr
				proxy := fault.NewProxy(s.T, server)
				s.store = open(s.T, strings.Replace(s.url, server, proxy.Addr(), 1), shopReceivers())
				connectionOfFireNow := func() (id int64) {
					event := s.fireNow(1, plain)[0]
					s.must(s.pool.QueryRow(`SELECT session_id FROM waybill_event WHERE id = ?`, event).Scan(&id))
					return id
				}
				old := connectionOfFireNow()
				s.equal("the connection is used again", connectionOfFireNow(), old)

				fail(s, proxy)
				_, err := s.store.Pause(s.ctx, store.PauseRequest{Lane: "default"}) // uses another pool
				s.equal("the pause has failed", err != nil, true)
				proxy.Restore()
				fresh := connectionOfFireNow()
				s.equal("the connection is replaced", fresh != old, true)
				s.equal("the new connection is used again", connectionOfFireNow(), fresh)
			})
		})
	}
}
