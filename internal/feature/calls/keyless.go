package calls

import (
	"context"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/ambient/relayed"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// keylessPage is how many rows one run gives their keys.
const keylessPage = 200

type keylessRow struct {
	id, event int64
	bytes     int
}

// giveKeys lets a backlog gather that was fired before its receiver used OnMany. Those rows don't have a key, so a relay
// sends each of them on its own. The worker that gets one gives the rows behind it the keys that Fire would have.
//
// An ordered receiver keeps them as they are, because newer events of their keys may already have run.
func (g gathering) giveKeys(ctx context.Context) error {
	if g.receiver.Flow.Ordered {
		return nil
	}
	read := func(r scan.Row, k *keylessRow) error { return r.Scan(&k.id, &k.event, &k.bytes) }
	rows, err := sqldb.Find(ctx, g.db.Planned(), "read the deliveries without a key", read, feature.SQL(g.db).keyless,
		named.Args{"receiver": g.leader.Receiver, "key": stored.KeyOf("").Time(), "after": g.leader.ID, "page": keylessPage})
	var ids []int64
	for bytes := 0; len(ids) < len(rows) && bytes < maxBytes; {
		row := rows[len(ids)]
		ids, bytes = append(ids, row.event), bytes+row.bytes
	}
	if len(ids) == 0 {
		return err
	}
	events, err := g.events(ctx, ids)
	if err != nil {
		return err
	}
	byKey, err := relayed.Call(ctx, time.Now().Add(g.leader.Lease/4), func(ctx context.Context) (map[string][]int64, error) {
		return g.byKey(ctx, rows, events), nil // the program's function can panic or hang
	})
	if err != nil {
		return err
	}
	return inTransaction(ctx, g.store, func(w writer) error {
		for key, rows := range byKey {
			if _, err := w.change(w.sql.setKey, rows, named.Args{"target": key, "digest": stored.TargetDigest(key)}); err != nil {
				return err
			}
		}
		return nil
	})
}

// byKey leaves out the rows whose keys it can't find. Their own runs will report why.
func (g gathering) byKey(ctx context.Context, rows []keylessRow, events map[int64]*waybill.Event) map[string][]int64 {
	found := map[string][]int64{}
	for _, row := range rows {
		if event := events[row.event]; event != nil && g.receiver.Accepts(event) == nil {
			if targets, err := g.receiver.Targets(ctx, event); err == nil && len(targets) == 1 {
				found[targets[0].Name] = append(found[targets[0].Name], row.id)
			}
		}
	}
	return found
}
