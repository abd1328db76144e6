package wire

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/schema"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/sqlite"
)

func (o StoreOptions) sqlite() sqlite.Options {
	return sqlite.Options{Namespace: o.Namespace, NotifyInterval: o.NotifyInterval, Keep: o.Keep, Logger: o.Logger}
}

func openSQLite(ctx context.Context, o StoreOptions) (store.Store, func(), error) {
	path, exists, err := sqlitePath(o.URL)
	if err == nil && !exists { // Open would create the file, even for a misspelled path
		err = fmt.Errorf("there is no file %s: run `bridge migrate` to create it, or correct the path", path)
	}
	if err == nil {
		err = checkSQLiteTables(ctx, o)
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

// checkSQLiteTables refuses what Open would do silently. It would create tables for a forgotten namespace, which then seems
// healthy, and migrate format 1, whose programs have to be stopped first.
func checkSQLiteTables(ctx context.Context, o StoreOptions) error {
	state, err := Inspect(ctx, o)
	if err == nil && (state.Format == 1 || (state.Format == 0 && o.MustExist)) {
		err = state.Err()
	}
	return err
}

func migrateSQLite(ctx context.Context, o StoreOptions) (changed bool, err error) {
	path, _, err := sqlitePath(o.URL)
	if err != nil {
		return false, err
	}
	before, err := Inspect(ctx, o)
	if err != nil {
		return false, err
	}
	opened, err := sqlite.Open(ctx, path, waybill.NewRegistry(""), o.sqlite())
	if err != nil {
		return false, err
	}
	return !before.Current(), opened.Close()
}

func inspectSQLite(ctx context.Context, o StoreOptions) (schema.State, error) {
	namespace, err := schema.InSQLite(o.Namespace)
	if err != nil {
		return schema.State{}, err
	}
	path, exists, err := sqlitePath(o.URL)
	if err != nil {
		return schema.State{}, err
	}
	source := ":memory:" // has no tables either
	if exists {
		source = "file:" + url.PathEscape(path) + "?mode=rw&_pragma=busy_timeout(10000)"
	}
	db, err := sql.Open("sqlite", source)
	if err != nil {
		return schema.State{}, err
	}
	defer db.Close()
	state, err := namespace.Inspect(schema.QueryOf(ctx, db))
	if err != nil {
		err = fmt.Errorf("open the SQLite store %s: %w", path, err)
	}
	return state, err
}

func sqliteSteps(o StoreOptions, from int) ([]schema.Step, error) {
	namespace, err := schema.InSQLite(o.Namespace)
	return namespace.Steps(from), err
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
