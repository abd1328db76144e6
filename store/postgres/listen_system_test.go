//go:build system || soak

package postgres

import (
	"testing"
	"time"
)

func TestListenerOutlivesIdleSessionTimeout(t *testing.T) {
	t.Parallel()
	b := setup(t, 1)
	address := b.pool.Config().ConnString()
	if count(t, b.pool, `SELECT count(*) FROM pg_settings WHERE name = 'idle_session_timeout'`) > 0 { // since PostgreSQL 14
		address += "&idle_session_timeout=2s"
	}
	l := listen(t, b.open(newPool(t, address, 1)), "mail")
	time.Sleep(2500 * time.Millisecond)
	b.fire(1)
	l.wait("after the timeout")
}
