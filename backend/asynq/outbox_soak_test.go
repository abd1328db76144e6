//go:build soak

package asynq_test

import (
	"fmt"
	"testing"

	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/soak"
)

// TestManyRandomPrograms runs them in groups, because each program has its own connections.
func TestManyRandomPrograms(t *testing.T) {
	for first := uint64(100); first < uint64(100+soak.Longer(50)); first += 10 {
		t.Run(fmt.Sprint("from ", first), func(t *testing.T) { comparePrograms(t, first, 10) })
	}
}

func TestRandomProgramsOnRedisGroups(t *testing.T) {
	for name, start := range redisGroups {
		t.Run(name, func(t *testing.T) {
			client, p := clientFor(t, start(t)), newProgram(1)
			compareModes(t, p, deployment{redis: client, servers: 1}, deployment{redis: client, servers: 1, wakes: true})
		})
	}
}

func TestRandomProgramOnTwentyServers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		compareModes(t, newProgram(3), deployment{servers: 1}, deployment{servers: 20, wakes: true})
	})
}
