//go:build system || soak

package redisconn

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/alicebob/miniredis/v2/server"
	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill/internal/test/poll"
)

// closeFirst closes a client just before its dial asks the Sentinels.
type closeFirst struct {
	sentinels
	dialled chan struct{}
}

func (c closeFirst) DialHook(next redis.DialHook) redis.DialHook {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		c.client.Close()
		defer func() { c.dialled <- struct{}{} }()
		return next(context.WithoutCancel(ctx), network, address)
	}
}

func TestCloseDuringADialLeavesNoConnectionToSentinel(t *testing.T) {
	t.Parallel()
	primary, sentinel := miniredis.RunT(t), miniredis.RunT(t)
	err := sentinel.Server().Register("SENTINEL", func(peer *server.Peer, _ string, args []string) {
		if args[0] == "get-master-addr-by-name" {
			peer.WriteStrings([]string{primary.Host(), primary.Port()})
		} else {
			peer.WriteLen(0)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	client := NewFailover(&redis.FailoverOptions{
		MasterName: "m", SentinelAddrs: []string{sentinel.Addr()}, DialTimeout: time.Minute, ReadTimeout: time.Minute,
	})
	hook := closeFirst{sentinels{client: client}, make(chan struct{}, 100)}
	client.AddHook(hook)
	client.Ping(t.Context())
	<-hook.dialled
	if sentinel.TotalConnectionCount() == 0 {
		t.Fatal("the dial has not asked the Sentinel, so the test shows nothing")
	}
	poll.Until(t, "the Sentinel has no connection", func() bool { return sentinel.CurrentConnectionCount() == 0 })
}
