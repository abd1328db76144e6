package sqlite_test

import (
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/ready"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
)

func TestCheckTriesAWrite(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		path, worker := filepath.Join(t.TempDir(), "w.db"), ready.As(t.Context(), ready.Worker)
		st, other := sqlitetest.File(t, path, waybill.NewRegistry("shop")), sqlitetest.File(t, path, waybill.NewRegistry("shop"))
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		var before, after int
		must(other.DB().QueryRow("PRAGMA data_version").Scan(&before))
		must(st.Check(worker))
		must(other.DB().QueryRow("PRAGMA data_version").Scan(&after))
		if before != after {
			t.Error("the check changed the file")
		}

		tx, err := other.DB().Begin()
		must(err)
		if err := st.Check(worker); !ready.IsBusy(err) {
			t.Errorf("with a lock: %v", err)
		}
		must(tx.Rollback())

		_, err = st.DB().Exec("PRAGMA query_only = ON")
		must(err)
		if err := st.Check(worker); err == nil || !strings.Contains(err.Error(), "accepts no writes") {
			t.Errorf("without writes: %v", err)
		}
		must(st.Check(t.Context()))
	})
}
