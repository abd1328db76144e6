//go:build system || soak

package manual_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/batch"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/waybilltest"
)

type PhotoAdded struct{ Album, Photo int64 }
type AlbumResized struct{ Album int64 }

func addAlbum(ctx context.Context, st store.Store, tx waybill.Tx, album int64, photos []int64) error {
	var members []int64
	for _, photo := range photos {
		id, err := st.Fire(ctx, tx, PhotoAdded{Album: album, Photo: photo})
		if err != nil {
			return err
		}
		members = append(members, id)
	}
	_, err := batch.Start(ctx, st, tx, AlbumResized{Album: album}, members, batch.Options{Name: fmt.Sprint("album ", album)})
	return err
}

func declareAlbums(reg *waybill.Registry, resize func(context.Context, PhotoAdded) error, publish func(album, missing int64)) {
	waybill.Declare[PhotoAdded](reg, "photo.added")
	waybill.Declare[AlbumResized](reg, "album.resized")
	waybill.On(reg, "photo.resize", resize)
	waybill.On(reg, "album.publish", func(ctx context.Context, resized AlbumResized) error {
		result, _ := batch.ResultFrom(ctx)
		publish(resized.Album, result.Failed+result.Cancelled)
		return nil
	})
}

type PageDue struct{ After int64 }
type ReindexDue struct{ Product int64 }

func declarePages(reg *waybill.Registry, productsAfter func(id int64) []int64) {
	waybill.Declare[PageDue](reg, "index.page")
	waybill.Declare[ReindexDue](reg, "index.product")
	waybill.OnTx(reg, "index.fill", func(ctx context.Context, tx *sql.Tx, page PageDue) error {
		products := productsAfter(page.After)
		if len(products) == 0 {
			return nil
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
		return batch.AddToCurrent(ctx, st, waybill.FromSQL(tx), members...)
	})
}

func TestAlbumsWithAFailureACancelAndAReplay(t *testing.T) {
	t.Parallel()
	checkExample(t, "batches_system_test.go", "batches.md", "# Batches")
	checkExample(t, "batches_system_test.go", "batches.md", "## Fill a large batch")
	ctx, byAnn := t.Context(), ops.Action{By: "ann"}
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	var resized []int64
	var published []string
	reg := waybill.NewRegistry()
	declareAlbums(reg, func(_ context.Context, added PhotoAdded) error {
		if added.Photo == 2 {
			return waybill.Permanent(errors.New("not an image"))
		}
		resized = append(resized, added.Photo)
		return nil
	}, func(album, missing int64) { published = append(published, fmt.Sprint(album, " lacks ", missing)) })
	declarePages(reg, func(after int64) []int64 { return map[int64][]int64{0: {11, 12}, 12: {13}}[after] })
	waybill.On(reg, "index.update", func(_ context.Context, due ReindexDue) error {
		if len(published) > 1 {
			t.Errorf("product %d is indexed after the end of its batch", due.Product)
		}
		resized = append(resized, due.Product)
		return nil
	})
	st := waybilltest.SQLite(t, reg)

	check(st.Transaction(ctx, "", func(ctx context.Context, handle any, _ store.Store) error {
		tx := port.TxOf(handle)
		check(addAlbum(ctx, st, tx, 1, []int64{1, 2, 3}))
		first, err := st.Fire(ctx, tx, PageDue{})
		check(err)
		_, err = batch.Start(ctx, st, tx, AlbumResized{Album: 2}, []int64{first}, batch.Options{WaitForFailed: true})
		return err
	}))
	_, _, err := ops.Cancel(ctx, st, store.Filter{Events: []int64{3}}, byAnn)
	check(err)
	waybilltest.Deliver(t, st)
	_, err = ops.ReplayAll(ctx, st, ops.ReplayRequest{Events: store.EventFilter{IDs: []int64{1}}, Reopen: true}, byAnn)
	check(err)
	waybilltest.Deliver(t, st)

	if !slices.Equal(resized, []int64{1, 11, 12, 13, 1}) || !slices.Equal(published, []string{"1 lacks 2", "2 lacks 0"}) {
		t.Errorf("resized %v, and published %q", resized, published)
	}
}
