package mysql_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"database/sql"
	"net"
	"sync/atomic"
	"testing"

	driver "github.com/go-sql-driver/mysql"

	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/mysql"
)

// After a failover, idle connections still lead to the old primary. Each would cost another timeout, and one that only
// reads would never be refused.
func TestOneConnectionToAnOldPrimaryReplacesAll(t *testing.T) {
	t.Parallel()
	refuse := func(s *shop, table string) {
		services.MySQLExec(s.T, s.url, `CREATE TRIGGER refuse BEFORE INSERT ON `+table+` FOR EACH ROW
			SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = 1290`)
	}
	pause := func(s *shop) error {
		_, err := s.store.Pause(s.ctx, store.PauseRequest{Lane: "default"})
		return err
	}
	for name, fail := range map[string]func(*shop, *wire) error{
		"silent":    func(s *shop, w *wire) error { w.silence(); return pause(s) },
		"read-only": func(s *shop, _ *wire) error { refuse(s, "waybill_pause"); return pause(s) },
		"read-only for a statement with parameters": func(s *shop, _ *wire) error {
			refuse(s, "waybill_event")
			_, err := s.store.FireNow(s.ctx, order{})
			return err
		},
	} {
		for _, option := range []string{"rejectReadOnly=false", "rejectReadOnly=true"} {
			inShop(t, name+" "+option, func(s *shop) {
				w := &wire{}
				s.watchStore(w, shopReceivers(), mysql.Options{}, option)
				connections := func() (ids [3]int64) {
					s.must(s.store.Transaction(s.ctx, "", func(_ context.Context, tx any, _ store.Store) error {
						return tx.(*sql.Tx).QueryRow(`SELECT CONNECTION_ID()`).Scan(&ids[0])
					}))
					ids[1], ids[2] = s.store.OwnConnections(s.T)
					return ids
				}
				old := connections()
				s.equal("the connections are used again", connections(), old)
				s.equal("the call has failed", fail(s, w) != nil, true)
				fresh := connections()
				for i := range old {
					s.equal("the connection is replaced", fresh[i] != old[i], true)
				}
				s.equal("the new connections are used again", connections(), fresh)
			})
		}
	}
}

// tlsOffer changes the server's greeting, and notes whether the client then asks for TLS.
type tlsOffer struct {
	net.Conn
	offers, hasGreeted, hasAnswered bool
	asked                           *atomic.Bool
}

const tlsBit = 0x08 // in the second byte of the capabilities

func (c *tlsOffer) Read(packet []byte) (int, error) {
	n, err := c.Conn.Read(packet)
	if !c.hasGreeted && err == nil {
		at := 5 + bytes.IndexByte(packet[5:n], 0) + 15
		if packet[at] &^= tlsBit; c.offers {
			packet[at] |= tlsBit
		}
	}
	c.hasGreeted = true
	return n, err
}

func (c *tlsOffer) Write(packet []byte) (int, error) {
	if !c.hasAnswered && packet[5]&tlsBit != 0 {
		c.asked.Store(true)
		return 0, net.ErrClosed
	}
	c.hasAnswered = true
	return c.Conn.Write(packet)
}

func TestEachConnectionPrefersTLS(t *testing.T) {
	t.Parallel()
	inShop(t, "after one without it", func(s *shop) {
		var offers, asked atomic.Bool
		st, err := mysql.Open(s.ctx, s.url, shopReceivers(), mysql.Options{Configure: func(config *driver.Config) error {
			config.DialFunc = (&net.Dialer{}).DialContext
			err := services.MySQLDialer(s.T)(config)
			dial := config.DialFunc
			config.TLS, config.AllowFallbackToPlaintext = &tls.Config{}, true
			config.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
				conn, err := dial(ctx, network, address)
				return &tlsOffer{Conn: conn, offers: offers.Load(), asked: &asked}, err
			}
			return err
		}})
		s.must(err)
		defer st.Close()
		s.must(st.Transaction(s.ctx, "", func(context.Context, any, store.Store) error {
			offers.Store(true)
			_ = st.Transaction(s.ctx, "", func(context.Context, any, store.Store) error { return nil }) // needs a new connection
			return nil
		}))
		s.equal("the client has asked for TLS", asked.Load(), true)
	})
}
