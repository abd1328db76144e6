//go:build system || soak

package river_test

import (
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"

	"github.com/waybill-go/waybill/backend/river"
	"github.com/waybill-go/waybill/internal/test/services"
)

func TestMigrate(t *testing.T) {
	t.Parallel()
	for name, opts := range map[string]river.Options{"search_path": {}, "own schema": {Schema: "own_schema"}} {
		pool := connect(t, services.Postgres(t))
		b := open(t, pool, opts)
		check := b.Check(t.Context(), queue)
		if check == nil || !strings.Contains(check.Error(), "bridge migrate") {
			t.Errorf("%s: check without tables: %v", name, check)
		}
		if _, err := b.Depth(t.Context(), queue); err == nil || !strings.Contains(err.Error(), check.Error()) {
			t.Errorf("%s: depth without tables: %v", name, err)
		}
		for _, want := range []bool{true, false} {
			if changed, err := river.Migrate(t.Context(), pool, opts); err != nil || changed != want {
				t.Errorf("%s: migrate: changed is %t and error %v, want %t", name, changed, err, want)
			}
		}
		if err := b.Check(t.Context(), queue); err != nil {
			t.Errorf("%s: check: %v", name, err)
		}
		if err := b.Check(t.Context(), "waybill.mail"); err == nil {
			t.Errorf("%s: check accepts a queue name that River does not allow", name)
		}
	}
}

// This matters with a River that has later migrations, as in make test-newest.
func TestMigrateLeavesTablesThatSuffice(t *testing.T) {
	t.Parallel()
	pool := connect(t, services.Postgres(t))
	migrator, err := rivermigrate.New(riverpgxv5.New(pool), nil)
	if err == nil {
		_, err = migrator.Migrate(t.Context(), rivermigrate.DirectionUp, &rivermigrate.MigrateOpts{TargetVersion: 6})
	}
	if err != nil {
		t.Fatal(err)
	}
	if changed, err := river.Migrate(t.Context(), pool); err != nil || changed {
		t.Errorf("migrate: changed is %t, error %v", changed, err)
	}
	if err := open(t, pool, river.Options{}).Enqueue(t.Context(), queue, messages(1, 1)); err != nil {
		t.Error(err)
	}
}

// The store's role may not be allowed to create schemas.
func TestMigrateSchemaOfOtherRole(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.exec(t, `CREATE ROLE `+role(t, b)+`; CREATE SCHEMA prepared AUTHORIZATION `+role(t, b))
	t.Cleanup(func() { b.exec(t, `DROP SCHEMA prepared CASCADE; DROP ROLE `+role(t, b)) })
	pool := connect(t, b.url+"&role="+role(t, b))
	if changed, err := river.Migrate(t.Context(), pool, river.Options{Schema: "prepared"}); err != nil || !changed {
		t.Errorf("migrate: changed is %t, error %v", changed, err)
	}
}

// role returns a unique name, because all databases of the server share their roles.
func role(t *testing.T, b *testBundle) string {
	t.Helper()
	config, err := pgx.ParseConfig(b.url)
	if err != nil {
		t.Fatal(err)
	}
	return config.Database + "_role"
}

func TestMigrateSeveralAtOnce(t *testing.T) {
	t.Parallel()
	databaseURL := services.Postgres(t)
	opts := river.Options{Schema: "own_schema"}
	var changed atomic.Int64
	var running sync.WaitGroup
	for range 6 {
		pool := connect(t, databaseURL)
		running.Go(func() {
			done, err := river.Migrate(t.Context(), pool, opts)
			if err != nil {
				t.Error(err)
			}
			if done {
				changed.Add(1)
			}
		})
	}
	running.Wait()
	if changed.Load() == 0 {
		t.Error("no process reported a change")
	}
	if err := open(t, connect(t, databaseURL), opts).Check(t.Context(), queue); err != nil {
		t.Error(err)
	}
}
