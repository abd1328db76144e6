// Package docs declares the names that code blocks use without declaring them.
package docs

import (
	"bytes"
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/alicebob/miniredis/v2"
	trmsql "github.com/avito-tech/go-transaction-manager/drivers/sql/v2"
	"github.com/avito-tech/go-transaction-manager/trm/v2/manager"
	"github.com/hibiken/asynq"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	amqp091 "github.com/rabbitmq/amqp091-go"
	"github.com/redis/go-redis/v9"
	riverqueue "github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/propagation"
	gormpostgres "gorm.io/driver/postgres"
	gormsqlite "gorm.io/driver/sqlite"
	"gorm.io/gorm"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/amqp"
	waybillamqp "github.com/waybill-go/waybill/backend/amqp"
	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	asynqmetrics "github.com/waybill-go/waybill/backend/asynq/metrics"
	"github.com/waybill-go/waybill/backend/backendtest"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/backend/river"
	waybillriver "github.com/waybill-go/waybill/backend/river"
	"github.com/waybill-go/waybill/batch"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/cli"
	"github.com/waybill-go/waybill/declare"
	"github.com/waybill-go/waybill/examples/redislist"
	"github.com/waybill-go/waybill/metrics"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/schedule"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/mysql"
	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/store/sqlite"
	"github.com/waybill-go/waybill/store/sqltx"
	"github.com/waybill-go/waybill/waybilltest"
	"github.com/waybill-go/waybill/waybilltest/asynqtest"
	"github.com/waybill-go/waybill/web"
	"github.com/waybill-go/waybill/worker"
	"github.com/waybill-go/waybill/worker/httpreceiver"
	"github.com/waybill-go/waybill/worker/webhooks"
)

type OrderPlaced struct {
	ID                   int64
	Customer, Email, SKU string
}

type mailer struct{ sent []string }

func (*mailer) Send(ctx context.Context, to string, idempotencyKey string) error

var (
	ctx   context.Context
	st    *postgres.Store
	path  string
	pool  *pgxpool.Pool
	reg   *waybill.Registry
	mail  *mailer
	order OrderPlaced

	outbox    *waybillasynq.Outbox
	inspector *waybillasynq.Inspector
	client    *asynq.Client
	task      *asynq.Task
	mux       *http.ServeMux

	redisOpt    asynq.RedisConnOpt
	asynqConfig asynq.Config
	asynqMux    *asynq.ServeMux
	riverConfig *riverqueue.Config
	rabbit      *amqp.Backend
)

func currentAdmin(*http.Request) (name string, isAdmin bool)
func sendReceipt(context.Context, OrderPlaced) error
func sendCode(context.Context, OrderPlaced) error
func sendReminder(context.Context, OrderPlaced) error
func syncToCRM(context.Context, OrderPlaced) error
func sendReport(context.Context, time.Time) error
func sendWebhook(ctx context.Context, event OrderPlaced, target string) error
func subscribers(context.Context, OrderPlaced) ([]waybill.Target, error)
func newMux() *asynq.ServeMux
func signUp(*testing.T, waybillasynq.Client)
func saveOrder(context.Context, *postgres.DB, OrderPlaced) error
func updateBalance(ctx context.Context, db *sqltx.DB, account string) error
func receivers(*mailer) *waybill.Registry
func checkOut(*testing.T, store.Store, int)
