// Command after is the shop of docs/mysql.md with Waybill. Each saved order has its receipt, and no other.
package main

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"syscall"

	"github.com/hibiken/asynq"
	"gorm.io/driver/mysql"
	"gorm.io/gorm"

	"github.com/waybill-go/waybill"
	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	waybillmysql "github.com/waybill-go/waybill/store/mysql"
)

type Order struct {
	ID    int64
	Email string
}

func newReceiptTask(order Order) *asynq.Task {
	return asynq.NewTask("email:receipt", fmt.Appendf(nil, "order %d of %s", order.ID, order.Email))
}

func sendReceipt(_ context.Context, task *asynq.Task) error {
	fmt.Printf("receipt for %s\n", task.Payload())
	return nil
}

type shop struct {
	db    *gorm.DB
	tasks *waybillasynq.Outbox
}

func (s *shop) placeOrder(ctx context.Context, order Order) error {
	return s.db.WithContext(ctx).Transaction(func(tx *gorm.DB) error {
		if err := tx.Create(&order).Error; err != nil {
			return err
		}
		if _, err := s.tasks.Enqueue(ctx, waybill.FromSQL(tx.Statement.ConnPool), newReceiptTask(order)); err != nil {
			return err
		}
		return tx.Exec("UPDATE stock SET books = books - 1").Error // fails if there are none left
	})
}

func (s *shop) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if err := s.placeOrder(r.Context(), Order{Email: r.FormValue("email")}); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	dsn := os.Getenv("DATABASE_URL")
	db := must(gorm.Open(mysql.Open(dsn), &gorm.Config{PrepareStmt: true}))
	if err := db.AutoMigrate(&Order{}); err != nil {
		log.Fatal(err)
	}
	redis := must(asynq.ParseRedisURI(os.Getenv("REDIS_URL")))
	config := asynq.Config{Concurrency: 10}
	must(waybillmysql.Migrate(ctx, dsn))
	store := must(waybillmysql.Open(ctx, dsn, waybill.NewRegistry("shop")))
	outbox := must(waybillasynq.NewOutbox(store, redis, config))
	go outbox.Run(ctx)

	go http.ListenAndServe(os.Getenv("LISTEN"), &shop{db, outbox})

	mux := asynq.NewServeMux()
	mux.HandleFunc("email:receipt", sendReceipt)
	server := asynq.NewServer(redis, config)
	if err := server.Start(outbox.Handler(mux)); err != nil {
		log.Fatal(err)
	}
	<-ctx.Done()
	server.Shutdown()
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
