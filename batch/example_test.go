package batch_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/batch"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/store/sqlite"
)

// The photos of an album are resized in parallel. The album is published when they have all finished, even though one
// of them fails.
func Example() {
	type PhotoAdded struct{ Name string }
	type AlbumResized struct{ Title string }

	ctx, stop := context.WithTimeout(context.Background(), time.Minute)
	defer stop()

	reg := waybill.NewRegistry("shop")
	waybill.Declare[PhotoAdded](reg, "photo.added")
	waybill.Declare[AlbumResized](reg, "album.resized")
	waybill.On(reg, "photo.resize", func(ctx context.Context, photo PhotoAdded) error {
		if photo.Name == "notes.txt" {
			return waybill.Permanent(errors.New("not an image"))
		}
		return nil
	})
	waybill.On(reg, "album.publish", func(ctx context.Context, album AlbumResized) error {
		defer stop() // only because the example ends here
		result, _ := batch.ResultFrom(ctx)
		fmt.Printf("published %s: %d resized, %d failed\n", album.Title, result.Succeeded, result.Failed)
		return nil
	})
	store, err := sqlite.Open(ctx, ":memory:", reg)
	if err != nil {
		log.Fatal(err)
	}
	defer store.Close()

	// Fire the members and start their batch in one transaction.
	tx, err := store.DB().BeginTx(ctx, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer tx.Rollback()
	var members []int64
	for _, name := range []string{"beach.jpg", "sunset.jpg", "notes.txt"} {
		id, err := store.Fire(ctx, waybill.FromSQL(tx), PhotoAdded{Name: name})
		if err != nil {
			log.Fatal(err)
		}
		members = append(members, id)
	}
	options := batch.Options{Receivers: batch.Only("photo.resize")}
	if _, err := batch.Start(ctx, store, waybill.FromSQL(tx), AlbumResized{Title: "Summer"}, members, options); err != nil {
		log.Fatal(err)
	}
	if err := tx.Commit(); err != nil {
		log.Fatal(err)
	}

	if err := bridge.Run(ctx, store, local.New(), bridge.Options{Logger: slog.New(slog.DiscardHandler)}); err != nil {
		log.Fatal(err)
	}
	// Output: published Summer: 2 resized, 1 failed
}
