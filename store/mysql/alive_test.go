package mysql

import (
	"net"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/storage/port"
)

func TestPingsReplaceTheCheckOfAWrappedConnection(t *testing.T) {
	t.Parallel()
	plain := new(net.TCPConn)
	for socket, want := range map[net.Conn]time.Duration{plain: 10 * time.Second, struct{ net.Conn }{plain}: time.Second / 2} {
		if got := pingInterval(port.Session{Server: "primary"}, socket); got != want {
			t.Errorf("a %T gets a ping every %s, want %s", socket, got, want)
		}
	}
}
