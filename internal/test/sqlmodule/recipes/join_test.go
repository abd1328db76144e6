//go:build system || soak

package recipes_test

import (
	"context"
	"database/sql"
	"errors"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

type PhotoAdded struct{ Album, Photo int64 }
type AlbumResized struct{ Album int64 }

func declareAlbums(reg *waybill.Registry, resize func(context.Context, PhotoAdded) error) {
	waybill.Declare[PhotoAdded](reg, "photo.added")
	waybill.Declare[AlbumResized](reg, "album.resized") // the next step is a receiver of this event
	waybill.On(reg, "photo.resize", func(ctx context.Context, added PhotoAdded) error {
		if err := resize(ctx, added); err != nil {
			return err
		}
		return store.From(ctx).Transaction(ctx, "*sql.Tx", func(ctx context.Context, tx any, st store.Store) error {
			return countPhoto(ctx, tx.(*sql.Tx), st, added)
		})
	})
}

func countPhoto(ctx context.Context, tx *sql.Tx, st store.Store, added PhotoAdded) error {
	marked, err := tx.ExecContext(ctx, "UPDATE photo SET resized = true WHERE id = $1 AND NOT resized", added.Photo)
	if err != nil {
		return err
	}
	if changed, err := marked.RowsAffected(); err != nil || changed == 0 {
		return err // an earlier attempt has counted this photo
	}
	const countDown = "UPDATE album SET photos_left = photos_left - 1 WHERE id = $1 RETURNING photos_left"
	var left int
	if err := tx.QueryRowContext(ctx, countDown, added.Album).Scan(&left); err != nil || left > 0 {
		return err
	}
	_, err = st.Fire(ctx, waybill.FromSQL(tx), AlbumResized{Album: added.Album})
	return err
}

const photosOfAlbum = 20

// addAlbum stores an album with its photos, and fires their events in the same transaction.
func (b *testBundle) addAlbum(album int64) {
	ctx := b.Context()
	tx := must(b.db.BeginTx(ctx, nil))
	defer tx.Rollback()
	must(tx.ExecContext(ctx, "INSERT INTO album VALUES ($1, $2)", album, photosOfAlbum))
	for n := range int64(photosOfAlbum) {
		added := PhotoAdded{Album: album, Photo: album*100 + n}
		must(tx.ExecContext(ctx, "INSERT INTO photo VALUES ($1, false)", added.Photo))
		must(b.store.Fire(ctx, waybill.FromSQL(tx), added))
	}
	if err := tx.Commit(); err != nil {
		b.Fatal(err)
	}
}

func TestNextStepRunsOnceAfterAllPhotos(t *testing.T) {
	t.Parallel()
	stores.EachOnWallClock(t, func(t *testing.T, db *stores.Database) {
		var (
			mu        sync.Mutex
			attempts  = map[PhotoAdded]int{}
			resized   = map[int64]map[int64]bool{1: {}, 2: {}}
			published = map[int64][]int{} // for each run of the next step, the resized photos of its album
		)
		broken := PhotoAdded{Album: 2, Photo: 207}
		reg := waybill.NewRegistry()
		declareAlbums(reg, func(_ context.Context, added PhotoAdded) error {
			mu.Lock()
			defer mu.Unlock()
			attempts[added]++
			switch {
			case attempts[added] == 1 && added == broken:
				return waybill.Permanent(errors.New("no decoder for this format"))
			case attempts[added] == 1 && added.Photo%3 == 0:
				return errors.New("the disk is busy")
			}
			resized[added.Album][added.Photo] = true
			return nil
		})
		waybill.On(reg, "album.publish", func(_ context.Context, done AlbumResized) error {
			mu.Lock()
			defer mu.Unlock()
			published[done.Album] = append(published[done.Album], len(resized[done.Album]))
			return nil
		})
		b := setup(t, db, reg)
		expect := func(when string, want map[int64][]int) {
			t.Helper()
			b.await()
			mu.Lock()
			defer mu.Unlock()
			if diff := cmp.Diff(want, published); diff != "" {
				t.Fatalf("the next step %s (-want +got):\n%s", when, diff)
			}
		}
		retry := func(status waybill.Status) {
			filter := store.Filter{Receiver: "photo.resize", Status: status}
			must(ops.Retry(t.Context(), b.store, filter, ops.Action{By: "test"}))
		}

		must(b.db.Exec("CREATE TABLE album (id bigint PRIMARY KEY, photos_left integer NOT NULL)"))
		must(b.db.Exec("CREATE TABLE photo (id bigint PRIMARY KEY, resized boolean NOT NULL)"))
		b.addAlbum(1)
		b.addAlbum(2)
		expect("beside a failed photo", map[int64][]int{1: {photosOfAlbum}})
		retry(waybill.Succeeded)
		expect("after repeated runs", map[int64][]int{1: {photosOfAlbum}})
		retry(waybill.Failed)
		expect("after the retry", map[int64][]int{1: {photosOfAlbum}, 2: {photosOfAlbum}})
	}, shared)
}
