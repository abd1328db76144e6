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
type build struct {
	commit, path string
	before10     bool // the commit is older than 0.10.0
}

func buildAll(t *testing.T, commits ...string) (builds []build) {
	const messages, main = "internal/test/behaviour", "internal/test/behaviour/program"
	for _, commit := range commits {
		b, tags := build{commit: commit, before10: !release.Includes(t, commit, release10)}, ""
		if b.before10 {
			tags = "before_0_10"
		}
		b.path = release.BuildWithTags(t, tags, commit, main, main, messages)
		builds = append(builds, b)
	}
	return builds
}

// subtests run side by side. Unlike t.Parallel, they aren't limited to the number of cores.
type subtests struct{ errgroup.Group }

func (s *subtests) run(t *testing.T, name string, test func(*testing.T)) {
	s.Go(func() error {
		t.Run(name, test)
		return nil
	})
}

// playAll plays a scenario with all builds at the same time, and returns the facts of each.
func playAll(t *testing.T, c scenario, servers Config, builds []build) []facts {
	all := make([]facts, len(builds))
	var sides subtests
	for i, b := range builds {
		sides.run(t, b.commit, func(t *testing.T) { all[i] = play(t, c, servers, b.path) })
	}
	sides.Wait()
	for i, b := range builds {
		if all[i] == nil {
			t.Fatalf("there is nothing to compare, because %s didn't reach the end of the scenario", b.commit)
		}
	}
	return all
}

var namespaces atomic.Int64

func play(t *testing.T, c scenario, config Config, path string) facts {
	config.Namespace = fmt.Sprintf("side%03d", namespaces.Add(1))
	if config.Store == "sqlite" {
		config.Address = filepath.Join(config.Address, config.Namespace+".db")
	}
	config.Drain, config.MaxConns = c.drain, c.maxConns
	config.Hooks, config.Quarantine, config.NewServer = c.needs10, c.quarantine, c.newServer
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
