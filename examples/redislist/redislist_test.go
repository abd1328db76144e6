//go:build system || soak

package redislist_test

import (
	"testing"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill/backend/backendtest"
	"github.com/waybill-go/waybill/examples/redislist"
)

func TestQueue(t *testing.T) {
	backendtest.Run(t, func(t *testing.T, _ backendtest.Setup) backendtest.Harness {
		server := miniredis.RunT(t)
		client := redis.NewClient(&redis.Options{Addr: server.Addr()})
		t.Cleanup(func() { client.Close() })
		return backendtest.Harness{
			Backend: redislist.Queue{Redis: client},
			FIFO:    true,
			Down: func(*testing.T) (up func()) {
				server.SetError("LOADING Redis is loading the dataset in memory")
				return func() { server.SetError("") }
			},
		}
	})
}
