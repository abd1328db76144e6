//go:build system || soak

package sqlmodule_test

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hibiken/asynq"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	gormpostgres "gorm.io/driver/postgres"
	gormsqlite "gorm.io/driver/sqlite"
	"gorm.io/gorm"
	"gorm.io/gorm/logger"

	"github.com/waybill-go/waybill"
	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/store/sqlite"
)

func openOnPool(pool *pgxpool.Pool) (*gorm.DB, error) {
	db, err := gorm.Open(gormpostgres.New(gormpostgres.Config{Conn: stdlib.OpenDBFromPool(pool)}))
	return db, err
}

func openShop(ctx context.Context, path string) (store.Store, *gorm.DB, error) {
	st, err := sqlite.Open(ctx, path, waybill.NewRegistry("shop"))
	if err != nil {
		return nil, nil, err
	}
	db, err := gorm.Open(gormsqlite.Dialector{Conn: st.DB()}) // in place of gormsqlite.Open(path)
	return st, db, err
}

// lines collects texts from several goroutines.
type lines struct {
	mu  sync.Mutex
	all []string
}

func (l *lines) Write(text []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = append(l.all, string(text))
	return len(text), nil
}

func (l *lines) get() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.all)
}

// GORM shares the pool as in docs/firing.md, and its migrations and logger behave as docs/asynq-details.md says.
func TestGORMWithAsynqOutboxOnOnePool(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	pool, err := pgxpool.New(ctx, services.Postgres(t)+"&pool_max_conns=12")
	check(err)
	defer pool.Close()
	db, err := openOnPool(pool)
	check(err)
	var gormLog, waybillLog, ran lines
	db.Logger = logger.New(slog.NewLogLogger(slog.NewTextHandler(&gormLog, nil), slog.LevelInfo),
		logger.Config{LogLevel: logger.Info})
	log := slog.New(slog.NewTextHandler(&waybillLog, nil))
	for range 2 { // each migration runs before and after the other
		check(db.AutoMigrate(&order{}))
		_, err = postgres.Migrate(ctx, pool, postgres.Options{Logger: log})
		check(err)
	}
	st, err := postgres.Open(ctx, pool, waybill.NewRegistry("shop"), postgres.Options{Logger: log})
	check(err)
	redis, err := asynq.ParseRedisURI(services.Redis(t))
	check(err)
	queue := services.Unique(t)
	config := asynq.Config{
		Queues: map[string]int{queue: 1}, TaskCheckInterval: 20 * time.Millisecond, LogLevel: asynq.FatalLevel,
	}
	outbox, err := waybillasynq.NewOutbox(st, redis, config, waybillasynq.OutboxOptions{Logger: log})
	check(err)
	running, stop := context.WithCancel(ctx)
	ended := make(chan error)
	go func() { ended <- outbox.Run(running) }()
	server := asynq.NewServer(redis, config)
	defer func() {
		stop()
		server.Shutdown()
		check(<-ended)
		inspector := asynq.NewInspector(redis)
		check(errors.Join(inspector.DeleteQueue(queue, true), inspector.Close()))
	}()
	check(server.Start(outbox.Handler(asynq.HandlerFunc(func(_ context.Context, task *asynq.Task) error {
		_, _ = ran.Write(task.Payload())
		return errors.Join(errors.New("no such mailbox"), asynq.SkipRetry)
	}))))

	before := len(gormLog.get())
	for payload, end := range map[string]error{"committed": nil, "rolled back": errRefused} {
		err := db.Transaction(func(tx *gorm.DB) error {
			check(tx.Create(&order{Item: "lamp"}).Error)
			task := asynq.NewTask("email:receipt", []byte(payload), asynq.Queue(queue))
			_, err := outbox.Enqueue(ctx, waybill.FromSQL(tx.Statement.ConnPool), task)
			check(err)
			return end
		})
		if !errors.Is(err, end) {
			t.Fatalf("the transaction returned %v, want %v", err, end)
		}
	}
	poll.Until(t, "the failure in the program's log, and nothing owed", func() bool {
		owed, err := st.Deliveries(ctx, store.Filter{State: "owed"})
		check(err)
		return len(owed) == 0 && strings.Contains(strings.Join(waybillLog.get(), ""), "no such mailbox")
	})
	if got := ran.get(); !slices.Equal(got, []string{"committed"}) {
		t.Errorf("the handler saw %q, want only the committed task", got)
	}
	logged := gormLog.get()[before:]
	if len(logged) != 2 || strings.Count(strings.Join(logged, ""), "lamp") != 2 {
		t.Errorf("GORM logged %q, want only its two inserts", logged)
	}
}

func TestGORMWithAsynqOutboxOnSQLite(t *testing.T) {
	t.Parallel()
	expectExample(t, "gorm_asynq_test.go", "sqlite-gorm.md", "Share the store's connections")
	ctx := t.Context()
	st, db, err := openShop(ctx, filepath.Join(t.TempDir(), "shop.db"))
	if err != nil {
		t.Fatal(err)
	}
	pool := must(db.DB())
	defer pool.Close()
	type sale struct {
		ID        int64
		CreatedAt time.Time
	}
	must(0, db.AutoMigrate(&sale{}))

	redis := must(asynq.ParseRedisURI(services.OwnRedis(t).URL))
	config := asynq.Config{TaskCheckInterval: 20 * time.Millisecond, LogLevel: asynq.FatalLevel}
	outbox := must(waybillasynq.NewOutbox(st, redis, config))
	running, stop := context.WithCancel(ctx)
	ended := make(chan error)
	go func() { ended <- outbox.Run(running) }()
	server := asynq.NewServer(redis, config)
	defer func() {
		stop()
		server.Shutdown()
		must(0, <-ended)
	}()
	var ran lines
	must(0, server.Start(outbox.Handler(asynq.HandlerFunc(func(_ context.Context, task *asynq.Task) error {
		_, err := ran.Write(task.Payload())
		return err
	}))))

	for payload, end := range map[string]error{"committed": nil, "rolled back": errRefused} {
		if err := db.Transaction(func(tx *gorm.DB) error {
			must(0, tx.Create(&sale{}).Error)
			must(outbox.Enqueue(ctx, waybill.FromSQL(tx.Statement.ConnPool), asynq.NewTask("email:receipt", []byte(payload))))
			return end
		}); !errors.Is(err, end) {
			t.Fatalf("the transaction returned %v, want %v", err, end)
		}
	}
	poll.Until(t, "nothing is owed", func() bool { return len(must(st.Deliveries(ctx, store.Filter{State: "owed"}))) == 0 })
	if got := ran.get(); !slices.Equal(got, []string{"committed"}) {
		t.Errorf("the handler saw %q, want only the committed task", got)
	}
	expectTrue(t, pool, "count(*) = 1 AND count(date(created_at)) = 1 FROM sales")
}
