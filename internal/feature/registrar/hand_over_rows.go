package registrar

import (
	"context"
	"fmt"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// move gives the pending rows of one receiver to another.
type move struct {
	from, to string
	queue    *owners.Receiver // if the rows are tasks; their events get its name and its service
}

func unpark(parked, to string) move {
	return move{from: stored.PlaceholderReceiver(parked), to: stored.PlaceholderReceiver(to)}
}

func unparkTasks(parked string, queue *owners.Receiver) move {
	m := unpark(parked, queue.Name)
	m.queue = queue
	return m
}

// PassOnTasks gives the owner of a queue the tasks that a service has enqueued before it named that owner. If the service
// also serves a queue of that name, they may be meant for that one, so they keep waiting.
func PassOnTasks(ctx context.Context, db sqldb.Tables, records *owners.Records, name, service string) error {
	if !records.IsOthers(name, service) || records.IsParked(name, service) {
		return nil
	}
	h := HandOver{DB: db.Searching()}
	return h.move(ctx, unparkTasks(records.ParkedName(name, service), records.Receiver(name)))
}

// MoveAgain moves the rows that Fire has written since, because it hadn't seen the change yet.
func (h *HandOver) MoveAgain(ctx context.Context) error {
	for _, m := range h.moves {
		if err := h.move(ctx, m); err != nil {
			return err
		}
	}
	return nil
}

func (h *HandOver) move(ctx context.Context, m move) error {
	type row struct {
		id     int64
		isTwin bool // a row from SQL goes to both services, but has to run once under one name
	}
	h.moves = append(h.moves, m)
	sql, receiver := feature.SQL(h.DB), ""
	if name, isPlaceholder := stored.Subscriber(m.to); isPlaceholder {
		receiver = name
	}
	for {
		rows, err := sqldb.Find(ctx, h.DB, "find the waiting work", func(r scan.Row, w *row) error { return r.Scan(&w.id, &w.isTwin) },
			sql.waiting, named.Args{"from": m.from, "to": m.to, "receiver": receiver, "limit": rowsAtOnce})
		if err != nil || len(rows) == 0 {
			return err
		}
		ids, twins := []int64{}, []int64{}
		for _, w := range rows {
			if w.isTwin {
				twins = append(twins, w.id)
			} else {
				ids = append(ids, w.id)
			}
		}
		changes := []sqldb.Statement{sqldb.Exec(sql.drop, named.Args{"ids": twins})}
		if m.queue != nil {
			changes = append(changes, sqldb.Exec(sql.retag, named.Args{"ids": ids, "event": m.queue.Name, "service": m.queue.Service}))
		}
		changes = append(changes, sqldb.Exec(sql.move, named.Args{"ids": ids, "to": m.to}))
		if err := owners.Write(ctx, h.DB, changes...); err != nil { // the new revision makes relays look for older placeholders
			return fmt.Errorf("move the waiting work to %s: %w", m.to, err)
		}
		if h.Moved, h.twins = h.Moved+len(ids), h.twins+len(twins); len(rows) < rowsAtOnce {
			return nil
		}
	}
}
