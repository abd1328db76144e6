// Package aside keeps deliveries out of the queue while no running worker can run them, as after a rollback.
//
// A worker hands back a delivery whose receiver, event or version it doesn't know. During a deploy, another worker can run
// it, so it is due again within seconds. But if all workers are alike, such deliveries would circle through the queue, and
// crowd out the work that can run. So each worker's heartbeat says what its receivers accept, and if no other worker
// differs, the delivery is put aside: it is released with a long delay. That uses up no attempt, and an ordered key waits.
//
// Nobody should wait for that delay. A worker that starts wakes the deliveries that it can run, and one that has put some
// aside wakes them as soon as it sees a worker that differs. The delay only matters if both miss a delivery.
package aside

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"slices"
	"sort"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store"
)

const (
	shortestDelay = 15 * time.Minute
	// LongestDelay is the most that Delay returns.
	LongestDelay = 2 * shortestDelay

	rowsAtOnce = 1000
)

// reason begins the error of a delivery that is put aside. Rows have it, so it must not change.
const reason = "waiting for another release"

// ErrWaiting has to come first in the reason of the release.
var ErrWaiting = errors.New(reason)

// Delay spreads the deliveries out, so that they don't return as one backlog. Neighbours get the same delay, because only
// then can their releases share a statement.
func Delay(delivery int64) time.Duration {
	const neighbours, steps, stride = 64, 180, 67 // the stride has no factor in common with the steps
	return shortestDelay + time.Duration(delivery/neighbours*stride%steps)*(LongestDelay-shortestDelay)/steps
}

// Digest identifies the events and versions that a receiver accepts: see store.QueueState.Accepts.
func Digest(r *waybill.Receiver) string {
	sum := sha256.New()
	for _, name := range slices.Sorted(slices.Values(append([]string{r.Event}, r.Events...))) {
		isTooNew := func(version int) bool { return r.Accepts(&waybill.Event{Name: name, Version: version}) != nil }
		fmt.Fprintf(sum, "%q %d\n", name, sort.Search(math.MaxInt32, isTooNew))
	}
	return fmt.Sprintf("%x", sum.Sum(nil)[:4])
}

// statements are the texts for one database.
type statements struct {
	// find returns the id, the receiver, and the name and version of the event for each row of the @receivers.
	find string
	wake sqldb.Operation // makes the @rows due
}

// isAside is completed by the time. It leaves held rows alone, whose available_at is their key.
const isAside = `last_error LIKE '` + store.NotRun + reason + `%' AND available_at < @until AND available_at > `

var feature = sqldb.NewFeature("deliveries that are put aside", &postgres, &mysql, &sqlite)

// Wake makes deliveries due that were put aside for the receivers, if canRun holds for them. It returns how many.
func Wake(
	ctx context.Context, st store.Store, receivers []string, canRun func(receiver string, event *waybill.Event) bool,
) (int, error) {
	db := st.Tables().Searching()
	texts := feature.SQL(db)
	if len(receivers) == 0 {
		return 0, nil
	}
	var ids, woken []int64
	until := named.Args{"until": time.Now().AddDate(100, 0, 0)}
	find := sqldb.Statement{
		Text: texts.find, Args: []any{named.Args{"receivers": receivers}, until}, Long: true, Reset: func() { ids = nil },
		Each: func(r scan.Row) error {
			var id int64
			var receiver string
			var event waybill.Event
			err := r.Scan(&id, &receiver, &event.Name, &event.Version)
			if err == nil && canRun(receiver, &event) {
				ids = append(ids, id)
			}
			return err
		},
	}
	if err := db.Read(ctx, find); err != nil {
		return 0, fmt.Errorf("look for deliveries that wait for another release: %w", err)
	}
	slices.Sort(ids)
	n := 0
	for rows := range slices.Chunk(ids, rowsAtOnce) {
		wake := texts.wake(named.Args{"rows": rows}, until)
		if err := db.WriteAndNotify(ctx, "", sqldb.Collect(&woken, scan.One[int64], wake)); err != nil {
			return n, fmt.Errorf("wake %d deliveries that wait for another release: %w", len(rows), err)
		}
		n += len(woken)
	}
	return n, nil
}
