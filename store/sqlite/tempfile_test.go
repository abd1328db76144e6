package sqlite_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/sqlite"
)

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

func TestWithoutAFolderForTemporaryFiles(t *testing.T) {
	t.Parallel()
	st, path := newFile(t)
	child := exec.CommandContext(t.Context(), os.Args[0])
	child.Env = append(os.Environ(), childVariable+"=no temp folder", childFileVariable+"="+path, "SQLITE_TMPDIR=.")
	if out, err := child.CombinedOutput(); err != nil || string(out) != "1000 cancelled, 1000 pruned\n" {
		t.Errorf("got %q, %v", out, err)
	}
	if got := text(t, st.DB(), `PRAGMA temp_store`); got != "0" {
		t.Errorf("with such a folder, temp_store is %s: the application's large sorts would fill the memory", got)
	}
}
