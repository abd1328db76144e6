//go:build system || soak

package recipes_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

type ImportRequested struct {
	File  string
	Pages int
}

type pageFunc = func(ctx context.Context, tx *sql.Tx, file string, page int) (imported int, err error)

func declareImport(reg *waybill.Registry, db *sql.DB, importPage pageFunc) {
	waybill.Declare[ImportRequested](reg, "import.requested")
	waybill.On(reg, "import.run", func(ctx context.Context, e ImportRequested) error {
		d := waybill.DeliveryFrom(ctx)
		const start = `INSERT INTO job (id, event, pages) VALUES ($1, $2, $3)
			ON CONFLICT (id) DO UPDATE SET pages = $3 RETURNING done`
		var done int
		err := db.QueryRowContext(ctx, start, d.IdempotencyKey(), d.Event.ID, e.Pages).Scan(&done)
		if err != nil || done == e.Pages {
			return err
		}
		tx, err := db.BeginTx(ctx, nil)
		if err != nil {
			return err
		}
		defer tx.Rollback()
		imported, err := importPage(ctx, tx, e.File, done)
		if err != nil {
			return err
		}
		const checkpoint = "UPDATE job SET done = $2 + 1, imported = imported + $3 WHERE id = $1 AND done = $2"
		saved, err := tx.ExecContext(ctx, checkpoint, d.IdempotencyKey(), done, imported)
		if err != nil {
			return err
		}
		if n, _ := saved.RowsAffected(); n == 1 { // otherwise another run has imported this page, so roll back
			if err := tx.Commit(); err != nil {
				return err
			}
		}
		return waybill.Snooze(0) // continue with the next page
	})
}

const linesPerPage = 7

// writePage imports a page. Its table has no key, so that a page that is written twice shows.
func writePage(ctx context.Context, tx *sql.Tx, page int) (int, error) {
	_, err := tx.ExecContext(ctx, "INSERT INTO written (page) VALUES ($1)", page)
	return linesPerPage, err
}

// createJobTables creates the table of the manual, and the one of writePage.
func createJobTables(db *stores.Database) {
	page := must(os.ReadFile("../../../../docs/recipes.md"))
	db.Exec(string(regexp.MustCompile(`(?s)CREATE TABLE job .*?;`).Find(page)))
	db.Exec("CREATE TABLE written (page integer)")
}

// jobState describes the only job: its delivery, its row, and the pages that it has written.
func (b *testBundle) jobState() string {
	b.Helper()
	d := must(b.store.Deliveries(b.Context(), store.Filter{}))[0]
	var done, pages, imported, written, different int
	const read = `SELECT done, pages, imported, (SELECT count(*) FROM written), (SELECT count(DISTINCT page) FROM written)
		FROM job WHERE event = $1`
	b.check(b.db.QueryRowContext(b.Context(), read, d.EventID).Scan(&done, &pages, &imported, &written, &different))
	return fmt.Sprintf("%s, attempts: %d, %d of %d pages, %d lines, written: %d, twice: %d",
		d.Status, d.Attempts, done, pages, imported, different, written-different)
}

func (b *testBundle) wantJob(want string) {
	b.Helper()
	if got := b.jobState(); got != want {
		b.Fatalf("got the job %q, want %q", got, want)
	}
}

// eachWithJob starts a job of 30 pages in simulated time. afterWrite is called in each page's transaction.
func eachWithJob(t *testing.T, afterWrite func(page, run int) error, test func(*testBundle, *stores.Database)) {
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		if db.Name == "mysql" {
			t.Skip("the statements on the program's own table are those of PostgreSQL and SQLite")
		}
		var runs seen
		reg := waybill.NewRegistry()
		declareImport(reg, db.SQL(), func(ctx context.Context, tx *sql.Tx, _ string, page int) (int, error) {
			lines, err := writePage(ctx, tx, page)
			return lines, errors.Join(err, afterWrite(page, runs.add(fmt.Sprint(page))))
		})
		createJobTables(db)
		b := setup(t, db, reg)
		b.fire(ImportRequested{Pages: 30})
		time.Sleep(time.Minute)
		test(b, db)
	}, shared)
}

func TestLongJobUsesOneAttemptAndAReplayFindsItFinished(t *testing.T) {
	t.Parallel()
	eachWithJob(t, func(int, int) error { return nil }, func(b *testBundle, _ *stores.Database) {
		b.wantJob("succeeded, attempts: 1, 30 of 30 pages, 210 lines, written: 30, twice: 0")

		b.replay("import.run")
		time.Sleep(time.Minute)
		b.wantJob("succeeded, attempts: 1, 30 of 30 pages, 210 lines, written: 30, twice: 0")

		must(b.db.Exec("DELETE FROM job"))
		b.replay("import.run")
		time.Sleep(time.Minute)
		b.wantJob("succeeded, attempts: 1, 30 of 30 pages, 210 lines, written: 30, twice: 30")
	})
}

func TestLongJobRepeatsAPageThatFailsHalfway(t *testing.T) {
	t.Parallel()
	failOnce := func(page, run int) error {
		if page == 10 && run == 1 {
			return errBroken
		}
		return nil
	}
	eachWithJob(t, failOnce, func(b *testBundle, _ *stores.Database) {
		b.wantJob("succeeded, attempts: 2, 30 of 30 pages, 210 lines, written: 30, twice: 0")
	})
}

func failForGoodOnce(page, run int) error {
	if page == 10 && run == 1 {
		return waybill.Permanent(errBroken)
	}
	return nil
}

func TestLongJobKeepsItsCheckpointWhenAnOperatorRetries(t *testing.T) {
	t.Parallel()
	eachWithJob(t, failForGoodOnce, func(b *testBundle, _ *stores.Database) {
		b.wantJob("failed, attempts: 1, 10 of 30 pages, 70 lines, written: 10, twice: 0")
		must(ops.Retry(b.Context(), b.store, store.Filter{Status: waybill.Failed}, byAnn))
		time.Sleep(time.Minute)
		b.wantJob("succeeded, attempts: 1, 30 of 30 pages, 210 lines, written: 30, twice: 0")
	})
}

func TestLongJobUsesAttemptsAfterGiveUpAfter(t *testing.T) {
	t.Parallel()
	waitOnce := func(page, run int) error {
		if page == 25 && run == 1 {
			return waybill.Snooze(time.Hour)
		}
		return nil
	}
	eachWithJob(t, waitOnce, func(b *testBundle, db *stores.Database) {
		db.Advance(25 * time.Hour)
		time.Sleep(5 * time.Minute)
		b.wantJob("succeeded, attempts: 6, 30 of 30 pages, 210 lines, written: 30, twice: 0")
	})
}
