package calls

import (
	"context"
	"slices"

	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store"
)

const idsPerStatement = 1000

// Leaders returns the leader of each of the deliveries that is a follower in a running call.
func Leaders(ctx context.Context, st store.Store, deliveries []int64) (map[int64]int64, error) {
	db := port.Of(st).Tables()
	if !feature.Knows(db, sqldb.Format9) {
		return nil, nil
	}
	type mark struct{ follower, leader int64 }
	read := func(r scan.Row, m *mark) error { return r.Scan(&m.follower, &m.leader) }
	leaders := map[int64]int64{}
	for ids := range slices.Chunk(deliveries, idsPerStatement) {
		marks, err := sqldb.Find(ctx, db.Planned(), "read the running calls", read, feature.SQL(db).leaders, named.Args{"rows": ids})
		if err != nil {
			return nil, err
		}
		for _, m := range marks {
			leaders[m.follower] = m.leader
		}
	}
	return leaders, nil
}
