package demo

import (
	"context"
	"database/sql"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/store"
)

const historyLength = 7 * 24 * time.Hour

// past describes the made-up history of a receiver.
type past struct {
	receiver string
	perOrder float64 // deliveries
	busy     float64 // share of the attempts that need a retry
	failing  float64 // share of the deliveries that fail for good
	delay    time.Duration
	outages  []pastOutage
}

type pastOutage struct{ age, length time.Duration }

// writeHistory fills table tally for the week before now, so that the charts are not empty.
func (s *shop) writeHistory(ctx context.Context, now time.Time) error {
	pasts := []past{
		{receiver: stockReserve, perOrder: 1},
		{receiver: ledgerPost, perOrder: 1},
		{receiver: invoiceCreate, perOrder: 1, failing: 0.002, outages: []pastOutage{{110 * time.Hour, 2 * time.Hour}}},
		{receiver: mailReceipt, perOrder: 1, busy: busyShare, outages: []pastOutage{
			{55 * time.Hour, 3 * time.Hour}, {7 * time.Hour, 50 * time.Minute}, {42 * time.Minute, 9 * time.Minute},
		}},
		{receiver: mailReview, perOrder: shippedShare, delay: reviewDelay},
		{receiver: partnerWebhook, perOrder: 1},
		{receiver: stored.AsynqOutbox(taskQueue), perOrder: 1},
	}
	passed := now.Sub(now.Truncate(time.Minute)).Minutes() // of the current minute
	now = now.Truncate(time.Minute)
	var rows []string
	backlogs := make([]int64, len(pasts))
	for age := historyLength; age >= 0; age -= time.Minute {
		minute := now.Add(-age)
		orders := ordersPerMinute(minute) * (0.8 + 0.4*rand.Float64())
		rows = append(rows, fmt.Sprintf("(%d, '', 0, 0, 0, NULL)", minute.UnixMicro())) // marks a minute with a sample
		for i, p := range pasts {
			var tally store.Tally
			tally, backlogs[i] = p.minute(now, age, orders, backlogs[i])
			if age == 0 { // the workers add the rest
				tally = store.Tally{Succeeded: about(float64(tally.Succeeded) * passed), Owed: tally.Owed}
			}
			rows = append(rows, fmt.Sprintf("(%d, '%s', %d, %d, %d, %d)",
				minute.UnixMicro(), p.receiver, tally.Succeeded, tally.Failed, tally.Retried, tally.Owed))
		}
	}
	return s.inTx(ctx, func(ctx context.Context, tx *sql.Tx) error {
		const insert = "INSERT INTO waybill_tally (minute, receiver, succeeded, failed, retried, owed) VALUES "
		for some := range slices.Chunk(rows, 500) {
			if _, err := tx.ExecContext(ctx, insert+strings.Join(some, ", ")); err != nil {
				return fmt.Errorf("write the history of the shop: %w", err)
			}
		}
		_, err := tx.ExecContext(ctx, `UPDATE waybill_tally
			SET bytes = (SELECT page_count * page_size FROM pragma_page_count, pragma_page_size) WHERE receiver = ''`)
		return err
	})
}

// minute returns the figures of one minute, and the backlog that an outage leaves for the next one.
func (p past) minute(now time.Time, age time.Duration, orders float64, backlog int64) (tally store.Tally, left int64) {
	const capacity = 90 // deliveries per minute
	arrived := about(orders * p.perOrder)
	isDown := slices.ContainsFunc(p.outages, func(o pastOutage) bool { return age <= o.age && age > o.age-o.length })
	if isDown {
		return store.Tally{Retried: arrived + min(backlog/10, capacity), Owed: backlog}, backlog + arrived
	}
	settled := min(backlog+arrived, capacity)
	tally.Failed = about(float64(settled) * p.failing)
	tally.Succeeded = settled - tally.Failed
	tally.Retried = about(float64(settled) * p.busy * 2 * rand.Float64())
	tally.Owed = backlog + about(ordersPerMinute(now.Add(-age))*p.perOrder*p.delay.Minutes())
	if p.receiver == partnerWebhook {
		imported := importBacklog(age)
		tally.Owed += imported
		tally.Succeeded += min(imported, sellerRate)
	}
	return tally, backlog + arrived - settled
}

// importBacklog returns how many products of the big seller waited at a time before the start.
func importBacklog(age time.Duration) int64 {
	size, sinceImport := int64(firstImport), firstImportAge-age
	if sinceImport < 0 {
		size, sinceImport = importSize, (historyLength+sinceImport)%importEvery
	}
	return max(0, size-int64(sinceImport.Minutes())*sellerRate)
}

// about rounds up or down by chance, so that the average is right.
func about(n float64) int64 { return int64(n + rand.Float64()) }
