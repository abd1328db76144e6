package wire

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/store/sqlite"
)

// StoreOptions select a store. Only URL is required.
type StoreOptions struct {
	URL            string
	Registry       *waybill.Registry
	Namespace      string
	Name           string // of the program, for the server's list of connections
	Conns          int    // number of connections that the process needs
	PollOnly       bool
	NotifyInterval time.Duration
	Keep           time.Duration
	Logger         *slog.Logger
	AllowReadOnly  bool
}

func (o StoreOptions) postgres() postgres.Options {
	return postgres.Options{
		Namespace: o.Namespace, PollOnly: o.PollOnly, NotifyInterval: o.NotifyInterval, Keep: o.Keep, Logger: o.Logger,
		AllowReadOnly: o.AllowReadOnly,
	}
}

func (o StoreOptions) sqlite() sqlite.Options {
	return sqlite.Options{Namespace: o.Namespace, NotifyInterval: o.NotifyInterval, Keep: o.Keep, Logger: o.Logger}
}

func (o StoreOptions) pool(ctx context.Context) (*pgxpool.Pool, error) {
	return openPool(ctx, o.URL, o.Name, o.Conns)
}

// OpenStore connects to a store and checks its schema. Call the returned function to
// close it.
func OpenStore(ctx context.Context, o StoreOptions) (st store.Store, closeStore func(), err error) {
	if o.Registry == nil {
		o.Registry = waybill.NewRegistry()
	}
	var scheme string
	scheme, o.URL = splitScheme(o.URL)
	switch scheme {
	case "postgres", "postgresql":
		pool, err := o.pool(ctx)
		if err != nil {
			return nil, nil, err
		}
		opened, err := postgres.Open(ctx, pool, o.Registry, o.postgres())
		if err != nil {
			closePool(pool)
			return nil, nil, err
		}
		return opened, func() { closePool(pool) }, nil
	case "sqlite":
		path, exists, err := sqlitePath(o.URL)
		if err == nil && !exists { // Open would create the file, even for a misspelled path
			err = fmt.Errorf("there is no file %s: run `bridge migrate` to create it, or correct the path", path)
		}
		if err == nil {
			err = refuseFormat1(ctx, o)
		}
		if err != nil {
			return nil, nil, err
		}
		opened, err := sqlite.Open(ctx, path, o.Registry, o.sqlite())
		if err != nil {
			return nil, nil, err
		}
		return opened, func() { _ = opened.Close() }, nil // everything committed is in the file
	}
	return nil, nil, unknownScheme(o.URL, StoreExamples)
}

// sqlitePath returns the path of sqlite:PATH or sqlite:///PATH, and whether the file exists.
// It checks the path, because SQLite reports a wrong one as "out of memory".
func sqlitePath(rawURL string) (path string, exists bool, err error) {
	path = strings.TrimPrefix(strings.TrimPrefix(rawURL, "sqlite:"), "//")
	switch {
	case path == "" || path == ":memory:":
		return "", false, errors.New("the URL names no file: use sqlite:waybill.db or sqlite:/var/lib/waybill.db")
	case strings.Contains(path, "?"):
		return "", false, errors.New("a sqlite: URL has no options: remove the question mark and the text after it")
	}
	if info, err := os.Stat(path); err == nil {
		if info.IsDir() {
			return "", false, fmt.Errorf("%s is a folder: name a file in it", path)
		}
		return path, true, nil
	}
	if info, err := os.Stat(filepath.Dir(path)); err != nil || !info.IsDir() {
		return "", false, fmt.Errorf("there is no folder %s: create it, or correct the path", filepath.Dir(path))
	}
	return path, false, nil
}

// IsSQLiteFile reports whether a URL names an SQLite file that exists.
func IsSQLiteFile(rawURL string) bool {
	scheme, rawURL := splitScheme(rawURL)
	if scheme != "sqlite" {
		return false
	}
	_, exists, _ := sqlitePath(rawURL)
	return exists
}
