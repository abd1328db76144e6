package asynq_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/alicebob/miniredis/v2/server"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/backendtest"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
)

// faultyRedis starts a server that is also its own Sentinel and cluster. It answers no command for which fault
// returns true.
func faultyRedis(t *testing.T, fault func(client *server.Peer, command string) bool) (addr string) {
	m := startMiniredis(t)
	host, port := m.Host(), m.Port()
	var clients sync.Map // the commands of scripts have other peers
	m.Server().SetPreHook(func(client *server.Peer, command string, args ...string) bool {
		if command == "HELLO" {
			clients.Store(client, nil)
		}
		if _, known := clients.Load(client); known && fault(client, command) {
			return true
		}
		if command == "SENTINEL" && args[0] == "get-master-addr-by-name" {
			client.WriteStrings([]string{host, port})
			return true
		}
		return false
	})
	return m.Addr()
}

func ignore(context.Context, waybill.Message) error { return nil }

// A proxy in front of Redis can return a list that is shorter than the script's.
func TestConsumeSurvivesShortAnswers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var scripts atomic.Int64
		b := open(t, connect(t, "redis://"+faultyRedis(t, func(client *server.Peer, command string) bool {
			if command != "EVALSHA" {
				return false
			}
			client.WriteStrings(make([]string, []int{0, 1, 3}[scripts.Add(1)%3]))
			return true
		})), quiet())
		enqueue(t, b, "queue", messages(1, 1))
		backendtest.Consume(t, b, "queue", 1, ignore)
		poll.Until(t, "the worker asks again", func() bool { return scripts.Load() > 5 })
	})
}
