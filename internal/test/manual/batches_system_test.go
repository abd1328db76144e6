//go:build system || soak

package manual_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/batch"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/waybilltest"
)

type PhotoAdded struct{ Album, Photo int64 }
type AlbumResized struct{ Album int64 }

func addAlbum(ctx context.Context, db *postgres.DB, st *postgres.Store, album int64, photos ...int64) error {
	var events []any
	for _, photo := range photos {
		events = append(events, PhotoAdded{Album: album, Photo: photo})
	}
	return db.InTx(ctx, func(ctx context.Context) error {
		members, err := st.FireAll(ctx, events...)
		if err != nil {
			return err
		}
		_, err = batch.Start(ctx, st, waybill.TxFrom(ctx), AlbumResized{Album: album}, members, batch.Options{
			Name: fmt.Sprint("album ", album),
		})
		return err
	})
}

type publishFunc = func(ctx context.Context, album int64, missing []string) error

func declareAlbums(reg *waybill.Registry, resize func(context.Context, PhotoAdded) error, publish publishFunc) {
	waybill.Declare[PhotoAdded](reg, "photo.added")
	waybill.Declare[AlbumResized](reg, "album.resized")
	waybill.On(reg, "photo.resize", resize, waybill.Options{Lane: "photos"})
	waybill.On(reg, "album.publish", func(ctx context.Context, resized AlbumResized) error {
		result, _ := batch.ResultFrom(ctx)
		var missing []string
		for failure, err := range batch.Failures(ctx, store.From(ctx), result.ID) {
			if err != nil {
				return err
			}
			var added PhotoAdded
			if err := json.Unmarshal(failure.EventPayload, &added); err != nil {
				return err
			}
			missing = append(missing, fmt.Sprintf("photo %d: %s", added.Photo, failure.Error))
		}
		if result.Cancelled > 0 { // Failures doesn't list these, or the failures that an operator has dismissed
			missing = append(missing, fmt.Sprint(result.Cancelled, " cancelled photos"))
		}
		return publish(ctx, resized.Album, missing)
	})
}

func progress(ctx context.Context, st store.Store, id int64) (done, total int64, err error) {
	found, _, err := ops.Batches(ctx, st, ops.BatchFilter{ID: id})
	if err != nil {
		return 0, 0, err
	}
	done = found[0].Succeeded + found[0].Failed + found[0].Cancelled
	return done, done + found[0].Owed, nil
}

type FolderDue struct{ Files []string }
type FileDue struct{ Name string }
type FolderCopied struct{ Files []string }

func openFolder(ctx context.Context, tx pgx.Tx, folder FolderDue) error {
	var events []any
	for _, name := range folder.Files {
		events = append(events, FileDue{Name: name})
	}
	st := store.From(ctx)
	members, err := st.FireAll(ctx, events...)
	if err != nil {
		return err
	}
	_, err = batch.Start(ctx, st, tx, FolderCopied(folder), members, batch.Options{Nested: true})
	return err
}

type PageDue struct{ After int64 }
type ReindexDue struct{ Product int64 }

func declarePages(reg *waybill.Registry, productsAfter func(context.Context, pgx.Tx, int64) ([]int64, error)) {
	waybill.Declare[PageDue](reg, "index.page")
	waybill.Declare[ReindexDue](reg, "index.product")
	waybill.OnTx(reg, "index.fill", func(ctx context.Context, tx pgx.Tx, page PageDue) error {
		products, err := productsAfter(ctx, tx, page.After)
		if err != nil || len(products) == 0 {
			return err
		}
		events := []any{PageDue{After: products[len(products)-1]}}
		for _, product := range products {
			events = append(events, ReindexDue{Product: product})
		}
		st := store.From(ctx)
		members, err := st.FireAll(ctx, events...)
		if err != nil {
			return err
		}
		return batch.AddToCurrent(ctx, st, tx, members...)
	})
}

func testAlbum(t *testing.T, pool *pgxpool.Pool) {
	var missing []string
	reg := waybill.NewRegistry("shop")
	reject := func(context.Context, PhotoAdded) error { return waybill.Permanent(errors.New("not an image")) }
	declareAlbums(reg, reject, func(_ context.Context, _ int64, photos []string) error {
		missing = photos
		return nil
	})
	st, tx := waybilltest.Postgres(t, pool, reg)
	ctx := waybill.WithTx(t.Context(), tx) // InTx joins the test's transaction

	if err := addAlbum(ctx, postgres.NewDB(pool), st, 1, 7); err != nil {
		t.Fatal(err)
	}
	waybilltest.Deliver(t, st)
	if len(missing) != 1 || missing[0] != "photo 7: not an image" {
		t.Errorf("the album was published without %q", missing)
	}
}

var productPages = map[int64][]int64{0: {11, 12}, 12: {13}}

func TestBatchesPage(t *testing.T) {
	t.Parallel()
	for _, heading := range []string{"Batches", "Find out", "Show the progress", "Test a batch"} {
		checkExample(t, "batches_system_test.go", "batches.md", "# "+heading)
	}
	for _, heading := range []string{"Nest batches", "Fill a large"} {
		checkExample(t, "batches_system_test.go", "batch-details.md", "# "+heading)
	}
	ctx, pool := t.Context(), stores.Postgres(t).Pool
	t.Run("album", func(t *testing.T) { testAlbum(t, pool) })

	var steps []string
	note := func(step any) error { steps = append(steps, fmt.Sprint(step)); return nil }
	reg := waybill.NewRegistry("shop")
	declarePages(reg, func(_ context.Context, _ pgx.Tx, after int64) ([]int64, error) { return productPages[after], nil })
	waybill.Declare[FolderDue](reg, "folder.due")
	waybill.Declare[FileDue](reg, "file.due")
	waybill.Declare[FolderCopied](reg, "folder.copied")
	waybill.Declare[batch.Result](reg, "done")
	waybill.OnTx(reg, "folder.open", openFolder)
	waybill.On(reg, "file.copy", func(_ context.Context, file FileDue) error { return note(file.Name) })
	waybill.On(reg, "folder.zip", func(context.Context, FolderCopied) error { return note("zip") })
	waybill.On(reg, "index.update", func(_ context.Context, due ReindexDue) error { return note(due.Product) })
	waybill.On(reg, "report", func(context.Context, batch.Result) error { return note("done") })
	st, tx := waybilltest.Postgres(t, pool, reg)
	for _, first := range []any{PageDue{}, FolderDue{Files: []string{"a", "b"}}} {
		member, fireErr := st.Fire(ctx, tx, first)
		options := batch.Options{WaitForFailed: true, Receivers: batch.Only("index.fill", "index.update", "folder.open")}
		id, startErr := batch.Start(ctx, st, tx, waybill.Event{Name: "done"}, []int64{member}, options)
		waybilltest.Deliver(t, st)
		done, total, err := progress(ctx, st, id)
		if err := errors.Join(fireErr, startErr, err); err != nil {
			t.Fatal(err)
		}
		steps = append(steps, fmt.Sprintf("%d/%d", done, total))
	}
	if got, want := strings.Join(steps, " "), "11 12 13 done 6/6 a b zip done 2/2"; got != want {
		t.Errorf("the steps were %q, want %q", got, want)
	}
}

func TestAlbumIsPublishedAfterAnOutage(t *testing.T) {
	t.Parallel()
	var ran runs
	reg := waybill.NewRegistry("shop")
	resize := func(context.Context, PhotoAdded) error { return nil }
	declareAlbums(reg, resize, func(context.Context, int64, []string) error { return ran.add("publish") })
	pool := stores.Postgres(t).Pool
	st, tx := waybilltest.Postgres(t, pool, reg)
	noError(t, addAlbum(waybill.WithTx(t.Context(), tx), postgres.NewDB(pool), st, 1, 7, 8))
	ran.deliver(t, st, "publish later publish")
}

func TestAlbumMentionsCancelledPhotos(t *testing.T) {
	t.Parallel()
	var missing []string
	reg := waybill.NewRegistry("shop")
	declareAlbums(reg, func(context.Context, PhotoAdded) error { return nil }, func(_ context.Context, _ int64, photos []string) error {
		missing = photos
		return nil
	})
	pool := stores.Postgres(t).Pool
	st, tx := waybilltest.Postgres(t, pool, reg)
	noError(t, addAlbum(waybill.WithTx(t.Context(), tx), postgres.NewDB(pool), st, 1, 7, 8))
	_, _, err := ops.Cancel(t.Context(), st, store.Filter{Receiver: "photo.resize"}, ops.Action{By: "ann"})
	noError(t, err)
	waybilltest.Deliver(t, st)
	if len(missing) != 1 || missing[0] != "2 cancelled photos" {
		t.Errorf("the album was published without %q", missing)
	}
}

func TestLargeBatchWaitsForAPageThatCannotBeRead(t *testing.T) {
	t.Parallel()
	var steps []string
	note := func(step any) error { steps = append(steps, fmt.Sprint(step)); return nil }
	outage := errors.New("the catalogue is down")
	reg := waybill.NewRegistry("shop")
	declarePages(reg, func(_ context.Context, _ pgx.Tx, after int64) ([]int64, error) {
		if after > 0 && outage != nil {
			return nil, outage
		}
		return productPages[after], nil
	})
	waybill.Declare[batch.Result](reg, "done")
	waybill.On(reg, "index.update", func(_ context.Context, due ReindexDue) error { return note(due.Product) })
	waybill.On(reg, "report", func(context.Context, batch.Result) error { return note("done") })
	st, tx := waybilltest.Postgres(t, stores.Postgres(t).Pool, reg)
	first, err := st.Fire(t.Context(), tx, PageDue{})
	noError(t, err)
	options := batch.Options{WaitForFailed: true, Receivers: batch.Only("index.fill", "index.update")}
	_, err = batch.Start(t.Context(), st, tx, waybill.Event{Name: "done"}, []int64{first}, options)
	noError(t, err)

	waybilltest.Deliver(t, st)
	outage = nil
	waybilltest.Advance(t, st, time.Minute)
	waybilltest.Deliver(t, st)
	if got, want := strings.Join(steps, " "), "11 12 13 done"; got != want {
		t.Errorf("the steps were %q, want %q", got, want)
	}
}
