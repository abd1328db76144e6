//go:build system || soak

package manual_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/hibiken/asynq"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/mysql"
	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/store/sqlite"
)

func serveTasks(ctx context.Context, outbox *waybillasynq.Outbox, server *asynq.Server, mux *asynq.ServeMux) error {
	if err := server.Start(outbox.Handler(mux)); err != nil {
		return err
	}
	stopped := make(chan error, 1)
	go func() { stopped <- outbox.Run(ctx) }()
	<-ctx.Done()
	server.Shutdown()
	return <-stopped // by now, the outcome of every finished task is recorded
}

func openStore(ctx context.Context, driver, address string, reg *waybill.Registry) (store.Store, error) {
	var st interface {
		store.Store
		Migrate(context.Context) (bool, error)
	}
	var err error
	switch driver {
	case "postgres":
		st, err = postgres.NewFromURL(address, reg)
	case "mysql":
		st, err = mysql.New(address, reg)
	case "sqlite":
		return sqlite.Open(ctx, address, reg) // migrates by itself
	default:
		err = fmt.Errorf("unknown driver %q", driver)
	}
	if err != nil {
		return nil, err
	}
	_, err = st.Migrate(ctx)
	return st, err
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// The program is stopped while its task runs. When serveTasks returns, the success must already be in the database.
func TestEnqueueAndShutDown(t *testing.T) {
	t.Parallel()
	checkExample(t, "port_system_test.go", "from-asynq.md", "## Shut down cleanly")
	pool, err := pgxpool.New(t.Context(), services.Migrated(t))
	noError(t, err)
	defer pool.Close()
	st, err := postgres.Open(t.Context(), pool, waybill.NewRegistry("shop"))
	noError(t, err)
	redis, err := asynq.ParseRedisURI(services.OwnRedis(t).URL)
	noError(t, err)
	config := asynq.Config{LogLevel: asynq.FatalLevel, ShutdownTimeout: time.Minute}
	outbox, err := waybillasynq.NewOutbox(st, redis, config)
	noError(t, err)
	_, err = outbox.NoTx().Enqueue(asynq.NewTask("paid", nil))
	noError(t, err)

	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	mux := asynq.NewServeMux()
	mux.HandleFunc("paid", func(context.Context, *asynq.Task) error {
		stop()
		return nil
	})
	noError(t, serveTasks(ctx, outbox, asynq.NewServer(redis, config), mux))
	tasks, err := st.Deliveries(t.Context(), store.Filter{})
	noError(t, err)
	if len(tasks) != 1 || tasks[0].Status != waybill.Succeeded {
		t.Errorf("got %+v, want one task that has succeeded", tasks)
	}
}

func TestOpenEitherDatabase(t *testing.T) {
	t.Parallel()
	checkExample(t, "port_system_test.go", "asynq-details.md", "## With GORM")
	if _, err := openStore(t.Context(), "pgx", filepath.Join(t.TempDir(), "shop.db"), waybill.NewRegistry("shop")); err == nil {
		t.Error("an unknown driver has opened a store")
	}
	for driver, address := range map[string]string{
		"postgres": services.Postgres(t), "mysql": services.MySQL(t), "sqlite": filepath.Join(t.TempDir(), "shop.db"),
	} {
		st, err := openStore(t.Context(), driver, address, waybill.NewRegistry("shop"))
		noError(t, err)
		_, err = st.FireAll(t.Context(), waybill.Event{Name: "order.placed", Payload: []byte("1")})
		if err := errors.Join(err, st.(io.Closer).Close()); err != nil {
			t.Errorf("%s: %v", driver, err)
		}
	}
}

var sqlBlock = regexp.MustCompile("(?ms)^```sql\n(.*?)^```$")

// The SQL of remove.md must leave nothing of Waybill behind, and must keep the application's table in the namespace.
func TestRemoveTheTables(t *testing.T) {
	t.Parallel()
	stores.EachOnWallClock(t, func(t *testing.T, db *stores.Database) {
		reg := waybill.NewRegistry("shop")
		waybill.Declare[OrderPlaced](reg, "order.placed")
		waybill.On(reg, "mail.receipt", sendReceipt)
		_, err := db.Open(reg).FireAll(t.Context(), OrderPlaced{ID: 7})
		noError(t, err)
		own := stores.Pick(db, map[string]string{"postgres": "waybill.waybill_users", "mysql": "waybill_users", "sqlite": "waybill_users"})
		db.Exec("CREATE TABLE " + own + " (id integer)")
		column := func(query string) (values []string) {
			rows, err := db.SQL().QueryContext(t.Context(), query)
			noError(t, err)
			defer rows.Close()
			for rows.Next() {
				var value string
				noError(t, rows.Scan(&value))
				values = append(values, value)
			}
			noError(t, rows.Err())
			return values
		}

		heading := stores.Pick(db, map[string]string{"postgres": "PostgreSQL", "mysql": "MySQL", "sqlite": "SQLite"})
		_, section, _ := strings.Cut(pages(t)["remove.md"], "### "+heading)
		remove := sqlBlock.FindStringSubmatch(section)[1]
		if heading == "PostgreSQL" {
			_, err := db.SQL().ExecContext(t.Context(), remove)
			if refusal, ok := errors.AsType[*pgconn.PgError](err); !ok || !strings.Contains(refusal.Detail, "waybill_users") {
				t.Fatalf("got %v, want an error that names the application's table", err)
			}
			if n := len(column(`SELECT name FROM waybill.event`)); n != 1 {
				t.Errorf("the refusal has left %d events, want 1", n)
			}
			db.Exec("ALTER TABLE " + own + " SET SCHEMA public")
		}
		for _, printed := range column(remove) {
			db.Exec(printed)
		}

		left := column(stores.Pick(db, map[string]string{
			"postgres": `SELECT relname::text FROM pg_class WHERE relnamespace::regnamespace::text IN ('public', 'waybill')
				UNION ALL SELECT nspname::text FROM pg_namespace WHERE nspname LIKE 'waybill%'`,
			"mysql":  `SELECT table_name FROM information_schema.tables WHERE table_schema = DATABASE()`,
			"sqlite": `SELECT name FROM sqlite_master WHERE name NOT GLOB 'sqlite_*'`,
		}))
		if len(left) != 1 || left[0] != "waybill_users" {
			t.Errorf("the database still has %q, want only the table waybill_users", left)
		}
	}, stores.Options{Shared: true})
}
