//go:build system || soak

package recipes_test

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

type PageDue struct {
	Job  string
	Page int
}

type pageFunc = func(ctx context.Context, tx *sql.Tx, job string, page int) (imported int, err error)

func declareImport(reg *waybill.Registry, importPage pageFunc) {
	waybill.Declare[PageDue](reg, "import.page_due")
	waybill.OnTx(reg, "import.page", func(ctx context.Context, tx *sql.Tx, due PageDue) error {
		var done, pages int
		err := tx.QueryRowContext(ctx, "SELECT done, pages FROM job WHERE id = $1", due.Job).Scan(&done, &pages)
		if err != nil || due.Page != done || done >= pages { // a replay, or the end of the job
			return err
		}
		imported, err := importPage(ctx, tx, due.Job, due.Page)
		if err != nil {
			return err
		}
		const checkpoint = `UPDATE job SET done = done + 1, imported = imported + $1
			WHERE id = $2 AND done = $3 RETURNING done`
		if err := tx.QueryRowContext(ctx, checkpoint, imported, due.Job, due.Page).Scan(&done); err != nil {
			return err // if another event has imported this page meanwhile, this rolls it back
		}
		_, err = store.From(ctx).FireAll(ctx, PageDue{Job: due.Job, Page: due.Page + 1})
		return err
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

// startJob inserts the only job, and fires its first page.
func (b *testBundle) startJob(db *stores.Database, pages int) {
	inTx, tx := db.Begin(b.store)
	must(tx.Exec("INSERT INTO job (id, pages) VALUES ('products.csv', $1)", pages))
	must(inTx.FireAll(b.Context(), PageDue{Job: "products.csv"}))
	b.check(tx.Commit())
}

// jobState describes the only job: its latest delivery, its row, and the pages that it has written.
func (b *testBundle) jobState() string {
	b.Helper()
	all := must(b.store.Deliveries(b.Context(), store.Filter{Limit: -1}))
	latest := slices.MaxFunc(all, func(a, b store.Delivery) int { return cmp.Compare(a.EventID, b.EventID) })
	var done, pages, imported, written, different int
	const read = `SELECT done, pages, imported, (SELECT count(*) FROM written), (SELECT count(DISTINCT page) FROM written)
		FROM job`
	b.check(b.db.QueryRowContext(b.Context(), read).Scan(&done, &pages, &imported, &written, &different))
	return fmt.Sprintf("%s, %d of %d pages, %d lines, written: %d, twice: %d",
		latest.Status, done, pages, imported, different, written-different)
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
		reg := waybill.NewRegistry("shop")
		declareImport(reg, func(ctx context.Context, tx *sql.Tx, _ string, page int) (int, error) {
			lines, err := writePage(ctx, tx, page)
			return lines, errors.Join(err, afterWrite(page, runs.add(fmt.Sprint(page))))
		})
		createJobTables(db)
		b := setup(t, db, reg)
		b.startJob(db, 30)
		time.Sleep(time.Minute)
		test(b, db)
	}, shared)
}

const wholeJob = "succeeded, 30 of 30 pages, 210 lines, written: 30, twice: 0"

func TestLongJobIgnoresAReplay(t *testing.T) {
	t.Parallel()
	eachWithJob(t, func(int, int) error { return nil }, func(b *testBundle, db *stores.Database) {
		b.wantJob(wholeJob)
		b.replay("import.page")
		time.Sleep(time.Minute)
		b.wantJob(wholeJob)
		if n := db.Count("event WHERE name = 'import.page_due'"); n != 31 {
			b.Errorf("the job has %d events, want one for each page and one for its end", n)
		}
	})
}

// Together, the pages fail more often than one delivery may.
func TestLongJobFinishesIfEveryPageFailsOnce(t *testing.T) {
	t.Parallel()
	failOnce := func(_, run int) error {
		if run == 1 {
			return errBroken
		}
		return nil
	}
	eachWithJob(t, failOnce, func(b *testBundle, _ *stores.Database) {
		time.Sleep(2 * time.Minute)
		b.wantJob(wholeJob)
	})
}

func failForGoodOnce(page, run int) error {
	if page == 10 && run == 1 {
		return waybill.Permanent(errBroken)
	}
	return nil
}

func TestLongJobContinuesWhenAnOperatorRetriesAfterDays(t *testing.T) {
	t.Parallel()
	eachWithJob(t, failForGoodOnce, func(b *testBundle, db *stores.Database) {
		b.wantJob("failed, 10 of 30 pages, 70 lines, written: 10, twice: 0")
		db.Advance(72 * time.Hour)
		must(retriedOnly(ops.Retry(b.Context(), b.store, store.Filter{Status: waybill.Failed}, byAnn)))
		time.Sleep(time.Minute)
		b.wantJob(wholeJob)
	})
}

func TestLongJobStopsWithoutPages(t *testing.T) {
	t.Parallel()
	eachWithJob(t, failForGoodOnce, func(b *testBundle, db *stores.Database) {
		db.Exec("UPDATE job SET pages = 0")
		must(retriedOnly(ops.Retry(b.Context(), b.store, store.Filter{Status: waybill.Failed}, byAnn)))
		time.Sleep(time.Minute)
		b.wantJob("succeeded, 10 of 0 pages, 70 lines, written: 10, twice: 0")
	})
}

func TestLongJobRepeatsAPageThatLosesItsConnection(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var runs seen
		reg := waybill.NewRegistry("shop")
		declareImport(reg, func(ctx context.Context, tx *sql.Tx, _ string, page int) (int, error) {
			lines, err := writePage(ctx, tx, page)
			if runs.add(fmt.Sprint(page)) == 1 && page == 10 {
				_, _ = tx.ExecContext(ctx, "SELECT pg_terminate_backend(pg_backend_pid())") // the recipe has to notice
			}
			return lines, err
		})
		db := stores.Postgres(t, shared)
		createJobTables(db)
		b := setup(t, db, reg)
		b.startJob(db, 30)
		time.Sleep(time.Minute)
		b.wantJob(wholeJob)
	})
}

// An operator has fired a page again, and both events run at the same time.
func TestLongJobImportsAPageWithTwoEventsOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		reg := waybill.NewRegistry("shop")
		declareImport(reg, func(ctx context.Context, tx *sql.Tx, _ string, page int) (int, error) {
			time.Sleep(time.Second)
			return writePage(ctx, tx, page)
		})
		db := stores.Postgres(t, shared)
		createJobTables(db)
		b := setup(t, db, reg)
		b.startJob(db, 30)
		must(b.store.FireAll(b.Context(), PageDue{Job: "products.csv"}))
		time.Sleep(2 * time.Minute)
		b.wantJob(wholeJob)
	})
}

// retriedOnly drops the number of handled failures from the results of ops.Retry.
func retriedOnly(n, _ int, err error) (int, error) { return n, err }
