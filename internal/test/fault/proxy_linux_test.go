//go:build system || soak

package fault

import (
	"net"
	"testing"

	"github.com/waybill-go/waybill/internal/test/loopback"
)

// A process that another test is starting has such a copy.
func TestCutAndRestoreWhileTheListenerHasACopy(t *testing.T) {
	p := NewProxy(t, loopback.Closed())
	copied, err := p.listener.(*net.TCPListener).File()
	if err != nil {
		t.Fatal(err)
	}
	defer copied.Close()
	p.Cut()
	if conn, err := net.Dial("tcp", p.Addr()); err == nil {
		conn.Close()
		t.Error("the proxy accepts connections after Cut")
	}
	p.Restore()
	if p.listener == nil {
		t.Error("the proxy does not listen after Restore")
	}
}
