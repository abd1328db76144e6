package amqp

import (
	"context"
	"fmt"
	"net"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
)

func TestEachDialBeginsWithTheNextNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := new(peer).open(t, "amqp")
		works, refuses, tried := b.dialer.nodes[0], b.dialer.nodes[0], false
		refuses.connect = func(context.Context, string, string) (net.Conn, error) {
			tried = true
			return nil, syscall.ECONNREFUSED
		}
		b.dialer.nodes = []node{refuses, works}
		for i := range 8 {
			tried = false
			if err := b.Check(t.Context(), "queue"); err != nil {
				t.Fatal(err)
			}
			if want := i%2 == 0; tried != want {
				t.Errorf("connection %d tried the first host: %t, want %t", i+1, tried, want)
			}
		}
	})
}

func TestUnknownHost(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, err := Open("amqp://user:secret@missing.invalid")
		if err != nil {
			t.Fatal(err)
		}
		defer b.Close()
		b.dialer.nodes[0].connect = func(context.Context, string, string) (net.Conn, error) {
			return nil, &net.OpError{Op: "dial", Err: &net.DNSError{Err: "no such host", IsNotFound: true}}
		}
		text := fmt.Sprint(b.Check(t.Context(), "queue"))
		if !strings.Contains(text, "missing.invalid") || !strings.Contains(text, "correct the host") || strings.Contains(text, "secret") {
			t.Errorf("Check = %s", text)
		}
	})
}
