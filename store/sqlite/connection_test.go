package sqlite_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/sqlite"
)

func TestOpenRefuses(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		notes := filepath.Join(dir, "notes.txt")
		if err := os.WriteFile(notes, []byte(strings.Repeat("this is no database\n", 100)), 0o600); err != nil {
			t.Fatal(err)
		}
		broken := waybill.NewRegistry("shop")
		broken.Add(waybill.Receiver{})
		type reservation struct{ ID int }
		extending := waybill.NewRegistry("shop") // it would wait for the lock that its own transaction holds
		waybill.Declare[reservation](extending, "order.placed")
		waybill.OnTx(extending, "stock.reserve", func(context.Context, *sql.Tx, reservation) error { return nil },
			waybill.Options{Lease: time.Minute, Timeout: time.Hour})
		path := filepath.Join(dir, "waybill.db")
		for _, c := range []struct {
			name, path string
			reg        *waybill.Registry
			opts       sqlite.Options
			want       string
		}{
			{"no path", "", newRegistry(), sqlite.Options{}, "the path is empty"},
			{"no registry", path, nil, sqlite.Options{}, "the registry is nil"},
			{"a broken registry", path, broken, sqlite.Options{}, "receiver key"},
			{"a lease that cannot be extended", path, extending, sqlite.Options{}, "as long as its timeout of 1h0m0s"},
			{"a negative timeout", path, newRegistry(), sqlite.Options{Timeout: -1}, "negative"},
			{"a namespace that needs quotes", path, newRegistry(), sqlite.Options{Namespace: "a b"}, "lower-case letters"},
			{"no directory", filepath.Join(dir, "missing", "waybill.db"), newRegistry(), sqlite.Options{}, "create the directory"},
			{"another kind of file", notes, newRegistry(), sqlite.Options{}, "notes.txt"},
		} {
			st, err := sqlite.Open(t.Context(), c.path, c.reg, c.opts)
			if err == nil {
				st.Close()
			}
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%s: got %v, want an error with %q", c.name, err, c.want)
			}
		}
		if _, err := os.Stat(path); !os.IsNotExist(err) {
			t.Errorf("a refused call has created the file: %v", err)
		}
	})
}

// Several processes can begin with one new file.
func TestOpenANewFileAtOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "waybill.db")
		var all sync.WaitGroup
		for range 6 {
			all.Go(func() {
				st, err := sqlite.Open(t.Context(), path, newRegistry())
				if err != nil {
					t.Error(err)
					return
				}
				defer st.Close()
				if err := st.Check(t.Context()); err != nil {
					t.Error(err)
				}
			})
		}
		all.Wait()
		if got := text(t, openRaw(t, path), `SELECT count(*) - count(DISTINCT version) FROM waybill_schema`); got != "0" {
			t.Errorf("the tables list %s versions twice", got)
		}
	})
}

func TestOpenRefusesOtherVersions(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for change, want := range map[string]string{
			`UPDATE waybill_schema SET version = 1`:  "deploy the release that wrote them",
			`UPDATE waybill_schema SET version = 99`: "or a newer one",
		} {
			st, path := newFile(t)
			if _, err := openRaw(t, path).ExecContext(t.Context(), change); err != nil {
				t.Fatal(err)
			}
			if err := st.Check(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: Check returned %v, want %q", change, err, want)
			}
			if _, err := sqlite.Open(t.Context(), path, newRegistry()); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: Open returned %v, want %q", change, err, want)
			}
		}
	})
}

// A file that was deleted is reported, and not replaced by an empty one.
func TestCheckReportsAMissingFile(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		st, path := newFile(t)
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
		if err := st.Check(t.Context()); err == nil || !strings.Contains(err.Error(), path+" is gone") {
			t.Errorf("got %v, want an error that names the file", err)
		}
		if _, err := os.Stat(path); !os.IsNotExist(err) {
			t.Errorf("the file is there again: %v", err)
		}
	})
}

// Programs with different receivers can share a file.
func TestNamespacesAreSeparate(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		st, path := newFile(t)
		other := openFile(t, path, newRegistry(), sqlite.Options{Namespace: "billing"})
		if err := fire(t.Context(), other, 3); err != nil {
			t.Fatal(err)
		}
		if messages, err := claim(t.Context(), st, 10); err != nil || len(messages) != 0 {
			t.Errorf("claimed %d rows of another namespace, error %v", len(messages), err)
		}
		if messages, err := claim(t.Context(), other, 10); err != nil || len(messages) != 3 {
			t.Errorf("claimed %d of 3 rows, error %v", len(messages), err)
		}
		if got := other.Info().Queue("default"); got != "billing-default" {
			t.Errorf("the queue is %s", got)
		}
	})
}

// A database in memory belongs to its store alone and serves many goroutines.
// The test needs the wall clock to interrupt a query.
func TestMemory(t *testing.T) {
	t.Parallel()
	ctx, patient := t.Context(), sqlite.Options{Timeout: time.Hour}
	st, empty := openFile(t, ":memory:", newRegistry(), patient), openFile(t, ":memory:", newRegistry(), patient)
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			for range 5 {
				if err := fire(ctx, st, 3); err != nil {
					t.Error(err)
					return
				}
				messages, err := claim(ctx, st, 3)
				if err != nil {
					t.Error(err)
					return
				}
				if err := takeAndAck(ctx, st, messages); err != nil {
					t.Error(err)
				}
				if _, err := st.Counts(ctx); err != nil {
					t.Error(err)
				}
			}
		})
	}
	all.Wait()
	// A call that is cut off must not close the connection, because that is the database.
	// The query returns rows, because the driver checks the context between them. SQLite itself
	// forgets an interrupt that comes just before a statement starts.
	cut, cancel := context.WithTimeout(ctx, time.Millisecond)
	defer cancel()
	_, err := st.DB().ExecContext(cut, `WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT i FROM n`)
	if !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v, want the end of the context", err)
	}
	for store, want := range map[*sqlite.Store]string{st: "120", empty: "0"} {
		if got := text(t, store.DB(), `SELECT count(*) FROM waybill_history`); got != want {
			t.Errorf("a store has %s attempts, want %s", got, want)
		}
	}
}

func init() { children["no temp folder"] = workWithoutTempFolder }

// workWithoutTempFolder deletes its working directory, which the test has made the folder for
// temporary files. Not even root can create a file there.
func workWithoutTempFolder(path string) error {
	folder := path + ".tmp"
	if err := errors.Join(os.Mkdir(folder, 0o700), os.Chdir(folder), os.Remove(folder)); err != nil {
		return err
	}
	return withStore(path, func(ctx context.Context, st *sqlite.Store) error {
		if err := fire(ctx, st, 1000); err != nil {
			return err
		}
		cancelled, _, err := st.Cancel(ctx, store.Filter{Status: waybill.Pending, Limit: 1000})
		if err != nil {
			return err
		}
		st.SetClockOffset(2 * time.Hour)
		var pruned int64
		err = st.Transaction(ctx, "", func(ctx context.Context, _ any, in store.Store) error { // with savepoints
			for {
				batch, err := in.Prune(ctx, store.PruneRequest{Keep: time.Hour})
				if err != nil || batch.Events == 0 {
					return err
				}
				pruned += batch.Events
			}
		})
		if err != nil {
			return err
		}
		fmt.Println(cancelled, "cancelled,", pruned, "pruned")
		// Migrations sort when they create an index. These rows are larger than SQLite's cache.
		_, err = st.DB().ExecContext(ctx, `
CREATE TABLE large AS WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 8000)
    SELECT randomblob(500) AS value FROM n;
CREATE INDEX large_value ON large (value)`)
		return err
	})
}
