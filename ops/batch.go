package ops

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/batches"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/internal/status/show"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/store"
)

// Batch is a group of events, with a completion event that fires when all their deliveries have finished.
type Batch struct {
	ID   int64  `json:"id"`
	Name string `json:"name"`
	// State is open, ended, cancelling or cancelled. A batch is cancelling until its running deliveries have finished.
	State         string `json:"state"`
	Then          string `json:"then"` // the name of the completion event
	WaitForFailed bool   `json:"wait_for_failed"`
	// Receivers lists the receivers whose deliveries count, separated by commas. It is empty if all of them do.
	Receivers  string `json:"receivers,omitempty"`
	Parent     int64  `json:"parent,omitempty"`      // the batch that this one is nested in
	OpenNested int64  `json:"open_nested,omitempty"` // how many of the batches that are nested in this one are open

	Members int64 `json:"members"` // events
	// These four count the deliveries of the members. They do not change after the end.
	Owed      int64 `json:"owed"`
	Succeeded int64 `json:"succeeded"`
	Failed    int64 `json:"failed"`
	Cancelled int64 `json:"cancelled"`
	// CancelledNested is the part of Cancelled that doesn't stand for deliveries: each cancelled nested batch counts as one.
	CancelledNested int64 `json:"cancelled_nested,omitempty"`

	CreatedAt time.Time `json:"created_at"`
	EndedAt   time.Time `json:"ended_at,omitzero"`
	FiredID   int64     `json:"fired_id,omitempty"`  // the completion event
	WaitsFor  int64     `json:"waits_for,omitempty"` // one of the deliveries that keep the batch open
	Text      string    `json:"text"`                // what it waits for, or how it has ended
	Fix       string    `json:"fix,omitempty"`       // the command that helps
}

// BatchFilter selects batches.
type BatchFilter struct {
	ID    int64 // only this batch; the other fields are ignored then
	Open  bool  // only those that have not ended, oldest first; otherwise all, newest first
	After int64 // next of the previous page
	Limit int   // defaults to 100

	Parent int64 // only those that are nested in this batch, oldest first; Open is ignored then
}

// Batches returns a page of batches with their progress. To get the next page, pass next as [BatchFilter.After]. It is
// 0 on the last page. Each call counts the members of the open batches, so don't poll a large batch too often.
func Batches(ctx context.Context, st store.Store, filter BatchFilter) (page []Batch, next int64, err error) {
	defer setType(&err)
	rows, next, err := batchRows(ctx, st, filter)
	if err != nil {
		return nil, 0, err
	}
	now, err := read.OverviewOf(ctx, st)
	if err != nil {
		return nil, 0, err
	}
	page = make([]Batch, len(rows))
	for i, row := range rows {
		page[i] = Batch{
			ID: row.ID, Name: row.Name, Then: row.Event, WaitForFailed: row.WaitForFailed, Members: row.Members,
			Owed: row.Owed, Succeeded: row.Succeeded, Failed: row.Failed, Cancelled: row.Cancelled,
			CancelledNested: row.CancelledNested, CreatedAt: row.CreatedAt, EndedAt: row.EndedAt, FiredID: row.FiredID,
			Receivers: strings.Join(row.Receivers, ", "), Parent: row.Parent, OpenNested: row.OpenNested,
		}
		if err := page[i].describe(ctx, st, now, row); err != nil {
			return nil, 0, err
		}
	}
	return page, next, nil
}

func batchRows(ctx context.Context, st store.Store, filter BatchFilter) (rows []batches.Batch, next int64, err error) {
	if filter.ID != 0 {
		row, err := findBatch(ctx, st, filter.ID)
		return []batches.Batch{row}, 0, err
	}
	if err := read.CheckLimit(filter.Limit); err != nil {
		return nil, 0, err
	}
	if err := read.CheckBatch(ctx, st, store.Filter{Batch: filter.Parent}); err != nil {
		return nil, 0, err
	}
	limit := cmp.Or(filter.Limit, 100)
	page := batches.Page{Parent: filter.Parent, Open: filter.Open, After: filter.After, Limit: limit + 1}
	rows, err = batches.TableOf(st).List(ctx, page)
	if len(rows) > limit {
		return rows[:limit], rows[limit-1].ID, err
	}
	return rows, 0, err
}

func findBatch(ctx context.Context, st store.Store, id int64) (batches.Batch, error) {
	found, err := batches.TableOf(st).List(ctx, batches.Page{ID: id})
	if len(found) == 0 {
		return batches.Batch{}, cmp.Or(err, read.UnknownBatch(id))
	}
	return found[0], err
}

// describe sets State, WaitsFor, Text and Fix.
func (b *Batch) describe(ctx context.Context, st store.Store, now *read.Overview, row batches.Batch) error {
	hasEnded, isCancelled := !row.EndedAt.IsZero(), !row.CancelledAt.IsZero()
	switch {
	case hasEnded && isCancelled:
		b.State, b.Text = "cancelled", "its completion event was not fired"
		return nil
	case hasEnded:
		b.State, b.Text = "ended", fmt.Sprintf("its completion event was fired as event %d", row.FiredID)
		return nil
	case isCancelled:
		b.State = "cancelling"
	default:
		b.State = "open"
	}
	if row.Blocker() == 0 && row.OpenNested > 0 {
		b.Text = "waiting for " + words.Count(row.OpenNested, "nested batch", "nested batches")
		b.Fix = now.Advise(command.ShowBatch(row.OldestNested))
		return nil
	}
	if row.IsDue() {
		b.Text = "all of its deliveries have finished, but it is still open"
		if len(row.Ordered) > 0 {
			b.Text += ". It needs a running relay that declares " + phrase.List(row.Ordered)
		}
		if row.Error != "" {
			b.Text = "all of its deliveries have finished, but an error keeps it open: " + phrase.Brief(row.Error)
		}
		return nil
	}
	blocking := store.Filter{Batch: row.ID, Events: []int64{row.Blocker()}, State: stored.Owed, Limit: 1}
	b.Text = "waiting for " + words.Count(row.Owed, "delivery", "deliveries")
	if row.Owed == 0 {
		blocking.State, blocking.Status = "", waybill.Failed
		b.Text = "waiting for you to retry or dismiss " + words.Count(row.Failed, "failed delivery", "failed deliveries")
	}
	found, err := st.Deliveries(ctx, blocking)
	if err != nil || len(found) == 0 { // it has just settled
		return err
	}
	explained, err := show.Explain(ctx, st, now, row.CreatedAt, found, store.HistoryFilter{Delivery: found[0].ID})
	if err != nil {
		return err
	}
	example := explained[0]
	b.WaitsFor, b.Fix = example.ID, example.Fix
	if row.Owed == 0 {
		b.Fix = now.Advise(command.Retry(store.Filter{Batch: row.ID}).String())
	}
	b.Text += fmt.Sprintf(". Delivery %d: %s", example.ID, example.Text)
	return nil
}
