package wire

import (
	"context"
	"errors"
	"log/slog"
	"strings"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/backend/river"
	"github.com/waybill-go/waybill/internal/connect/redisconn"
	"github.com/waybill-go/waybill/internal/storage/extraconn"
)

// QueueOptions select a queue. Only URL is required.
type QueueOptions struct {
	URL      string
	StoreURL string // for river:, which is in the store's database
	Name     string // of the program, for the server's list of connections
	Logger   *slog.Logger
	Own      string // examples of the program's own URLs, for errors
}

// IsLocal reports whether the URL selects the queue in memory.
func IsLocal(rawURL string) bool {
	_, rawURL = splitScheme(rawURL)
	return strings.TrimSuffix(rawURL, "//") == "local:"
}

// classicOption removes ?queue_type=classic, which is not an option of the client library.
var classicOption = strings.NewReplacer(
	"?queue_type=classic&", "?",
	"?queue_type=classic", "",
	"&queue_type=classic", "",
)

// OpenQueue opens a queue. Call the returned function to close it. Use backend.Checker to
// check the server.
func OpenQueue(ctx context.Context, o QueueOptions) (queue backend.TaskBackend, closeQueue func(), err error) {
	var scheme string
	scheme, o.URL = splitScheme(o.URL)
	switch {
	case IsLocal(o.URL):
		return local.New(), func() {}, nil
	case redisconn.IsURL(o.URL):
		opened, err := asynq.Open(o.URL, asynq.Options{Logger: o.Logger})
		if err != nil {
			return nil, nil, err
		}
		return opened, func() { _ = opened.Close() }, nil
	case scheme == "amqp" || scheme == "amqps":
		rawURL := classicOption.Replace(o.URL)
		opened, err := amqp.Open(rawURL, amqp.Options{Logger: o.Logger, Classic: rawURL != o.URL})
		if err != nil {
			return nil, nil, err
		}
		return opened, func() { _ = opened.Close() }, nil
	case HasTables(o.URL):
		pool, options, err := o.river(ctx)
		if err != nil {
			return nil, nil, err
		}
		opened, err := river.Open(ctx, pool, options)
		if err != nil {
			extraconn.Close(pool)
			return nil, nil, err
		}
		return opened, func() { _ = opened.Close(); extraconn.Close(pool) }, nil
	}
	return nil, nil, unknownScheme(o.URL, o.Own+QueueExamples)
}

// MigrateQueue creates or updates the tables of a queue that has some, and reports whether it
// changed anything.
func MigrateQueue(ctx context.Context, o QueueOptions) (changed bool, err error) {
	if !HasTables(o.URL) {
		return false, nil
	}
	pool, options, err := o.river(ctx)
	if err != nil {
		return false, err
	}
	defer extraconn.Close(pool)
	return river.Migrate(ctx, pool, options)
}

// HasTables reports whether the queue has tables of its own. Only River has.
func HasTables(rawURL string) bool {
	scheme, _ := splitScheme(rawURL)
	return scheme == "river" || strings.HasPrefix(scheme, "river+postgres")
}

// ErrRiverNeedsPostgres refuses River's tables in another kind of database.
var ErrRiverNeedsPostgres = errors.New("river: needs a store in PostgreSQL: " +
	"set --store to postgres://…, or use river+postgres://…")

// river opens a separate pool for the queue, so that a busy queue cannot use up the store's
// connections. The URL can set the schema of River's tables: river:?schema=queue.
func (o QueueOptions) river(ctx context.Context) (*pgxpool.Pool, river.Options, error) {
	_, rawURL := splitScheme(o.URL)
	rawURL, schema := CutOption(rawURL, "schema")
	options := river.Options{Logger: o.Logger, Schema: schema}
	database, other := strings.CutPrefix(rawURL, "river+")
	if !other {
		if rawURL != "river:" && rawURL != "river://" {
			return nil, options, errors.New("river: takes only ?schema=NAME: " +
				"use river+postgres://… for another database")
		}
		if !IsPostgres(o.StoreURL) {
			return nil, options, ErrRiverNeedsPostgres
		}
		_, database = splitScheme(o.StoreURL)
	}
	pool, err := openPool(ctx, database, o.Name, minConns)
	return pool, options, err
}
