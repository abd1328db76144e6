//go:build system || soak

package behaviour

import (
	"fmt"
	"path/filepath"
	"sync/atomic"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/waybill-go/waybill/internal/test/release"
	"github.com/waybill-go/waybill/internal/test/services"
)

// places are where scenarios run: with ordinary receivers on each store, and in the Asynq Outbox on PostgreSQL.
var places = []string{"postgres", "mysql", "sqlite", "outbox"}

// programsPerPlace keeps the test below 500 connections to PostgreSQL. A program opens up to 9, or 16 with OnTx.
const programsPerPlace = 20

// serversOf returns what the scenarios of a place share. On PostgreSQL, a namespace is much cheaper than a database.
func serversOf(t *testing.T, place string) Config {
	switch place {
	case "postgres":
		return Config{Store: "postgres", Address: services.Postgres(t)}
	case "outbox":
		return Config{Store: "postgres", Address: services.Postgres(t), Redis: services.OwnRedis(t).URL}
	case "mysql":
		return Config{Store: "mysql", Address: services.MySQLDSN(t, services.MySQL(t))}
	}
	return Config{Store: "sqlite", Address: t.TempDir()}
}

// A build is the program with the code of one commit.
type build struct{ commit, path string }

func buildAt(t *testing.T, commit string) build {
	const messages, main = "internal/test/behaviour", "internal/test/behaviour/program"
	return build{commit, release.Build(t, commit, main, main, messages)}
}

// subtests run side by side. Unlike t.Parallel, they aren't limited to the number of cores.
type subtests struct{ errgroup.Group }

func (s *subtests) run(t *testing.T, name string, test func(*testing.T)) {
	s.Go(func() error {
		t.Run(name, test)
		return nil
	})
}

// playBoth plays a scenario with both builds at the same time, and returns the facts of each.
func playBoth(t *testing.T, c scenario, servers Config, old, current build) (was, now facts) {
	var sides subtests
	sides.run(t, old.commit, func(t *testing.T) { was = play(t, c, servers, old.path) })
	sides.run(t, current.commit, func(t *testing.T) { now = play(t, c, servers, current.path) })
	sides.Wait()
	if was == nil || now == nil {
		t.Fatal("there is nothing to compare, because one side didn't reach the end of the scenario")
	}
	return was, now
}

var namespaces atomic.Int64

func play(t *testing.T, c scenario, config Config, path string) facts {
	config.Namespace = fmt.Sprintf("side%03d", namespaces.Add(1))
	if config.Store == "sqlite" {
		config.Address = filepath.Join(config.Address, config.Namespace+".db")
	}
	config.Drain, config.MaxConns = c.drain, c.maxConns
	config.Hooks, config.Quarantine, config.NewServer = c.hooks, c.quarantine, c.newServer
	config.Receivers = map[string]Options{troubled: c.troubled, healthy: c.healthy}
	s := &side{
		program: startProgram(t, path, config), path: path, config: config, options: c.troubled,
		jobs: map[int64]Job{}, facts: facts{},
	}
	defer func() {
		for i, p := range append(s.earlier, s.program) {
			t.Logf("log of process %d:\n%s", i+1, p.Log())
		}
	}()
	s.do(Deliver)
	c.play(s)
	s.collect()
	t.Log("facts:", s.facts)
	return s.facts
}
