// Package docs declares the names that code blocks use without declaring them.
package docs

import (
	"cmp"
	"context"
	"database/sql"
	"net/http"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
)

type OrderPlaced struct {
	ID         int64
	Email, SKU string
}

type (
	ReceiptArgs   struct{ OrderID int64 }
	WarehouseArgs struct{ OrderID int64 }
)

type mailer struct{ sent []string }

func (*mailer) Send(ctx context.Context, to string, idempotencyKey string) error

var (
	ctx   context.Context
	tx    pgx.Tx
	id    int64
	st    *postgres.Store
	path  string
	db    *sql.DB
	pool  *pgxpool.Pool
	reg   *waybill.Registry
	mail  *mailer
	order OrderPlaced

	jobs interface {
		InsertTx(context.Context, pgx.Tx, any, any) (any, error)
	}
	outbox *waybillasynq.Outbox
	task   *hibiken.Task
	mux    *http.ServeMux
)

func currentUser(*http.Request) (name string, loggedIn bool)
func checkOutCart(context.Context) error
func handleReceipt(context.Context, *hibiken.Task) error
func sendReceipt(context.Context, OrderPlaced) error
func sendReminder(context.Context, OrderPlaced) error
func sendReport(context.Context, time.Time) error
func sendWebhook(ctx context.Context, event OrderPlaced, target string) error
func subscribers(context.Context, OrderPlaced) ([]waybill.Target, error)
func newMux() *hibiken.ServeMux
func signUp(*testing.T, waybillasynq.Client)
func saveOrder(context.Context, pgx.Tx, OrderPlaced) error
func receivers(*mailer) *waybill.Registry
func checkOut(*testing.T, store.Store, int)
