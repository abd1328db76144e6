//go:build matrix

package matrix

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/services"
)

// TestSuites runs the tests of the adapters, with storetest and backendtest, on each version.
func TestSuites(t *testing.T) {
	// conda-forge has no PgBouncer, so only `make test-system` runs its tests. The tests for MySQL, and its
	// subtests on the second or third level, have their own suites.
	const skipped = "-skip=Pooler|PgBouncer|MySQL|/^mysql$|//^mysql$"
	onPostgres := []string{"./store/postgres", "./internal/flow/turns", "./backend/river"}
	onRedis := []string{"./backend/asynq", "./internal/connect/redisconn"}
	for _, suite := range []struct {
		name     string
		packages []string
		start    func(*testing.T) // the queue's server, or other preparations
		tested   []string
	}{
		{"postgres-13", []string{oldestPostgres}, nil, onPostgres},
		{"postgres-13-released", []string{oldestPostgres}, useReleasedModules, onPostgres},
		{"postgres-newest", []string{newestPostgres}, nil, onPostgres},
		{"redis-6.2", []string{oldestRedis, oldestPostgres}, shareRedis, onRedis},
		{"redis-newest", []string{newestRedis, newestPostgres}, shareRedis, onRedis},
		{"valkey", []string{valkey, newestPostgres}, shareRedis, onRedis},
		{"rabbitmq-4", []string{rabbitMQ, newestPostgres}, shareRabbitMQ, []string{"./backend/amqp"}},
	} {
		t.Run(suite.name, func(t *testing.T) {
			version, began := use(t, suite.packages...)[0], time.Now()
			defer func() { suites.add(!t.Failed(), "%s\t%s\t%.0f s", suite.name, version, time.Since(began).Seconds()) }()
			t.Setenv("WAYBILL_TEST_POSTGRES", startPostgres(t).URL)
			t.Setenv("WAYBILL_TEST_MYSQL", "")
			t.Setenv("WAYBILL_TEST_REDIS", "")
			t.Setenv("WAYBILL_TEST_AMQP", "")
			if suite.start != nil {
				suite.start(t)
			}
			test := []string{"test", "-C", "../../..", "-tags=system", "-vet=off", "-count=1", "-timeout=20m", skipped}
			cmd := exec.CommandContext(t.Context(), "go", append(test, suite.tested...)...)
			if output, err := cmd.CombinedOutput(); err != nil {
				t.Errorf("%v:\n%s", err, output)
			}
		})
	}
	t.Run("mysql-8.0", func(t *testing.T) { mysqlSuites(t, oldestMySQL) })
	t.Run("mysql-newest", func(t *testing.T) { mysqlSuites(t, newestMySQL) })
}

// startPostgres starts a server for many clients.
func startPostgres(t *testing.T) *services.Server {
	server := services.OwnPostgres(t)
	server.Exec("ALTER SYSTEM SET max_connections = 500")
	server.Stop()
	server.Start()
	return server
}

// useReleasedModules selects the dependencies of the released programs. Their pgx isn't tested on old servers by its authors.
func useReleasedModules(t *testing.T) {
	file, err := filepath.Abs("../../../cmd/newest.mod")
	must(t, err)
	t.Setenv("GOFLAGS", os.Getenv("GOFLAGS")+" -modfile="+file)
}

func shareRedis(t *testing.T) { t.Setenv("WAYBILL_TEST_REDIS", services.OwnRedis(t).URL) }

func shareRabbitMQ(t *testing.T) {
	node := services.OwnRabbitMQ(t)
	t.Setenv("WAYBILL_TEST_AMQP_API", node.Manage())
	t.Setenv("WAYBILL_TEST_AMQP", node.URL)
}
