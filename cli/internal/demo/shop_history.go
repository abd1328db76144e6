package demo

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/store"
)

// historyLength is short because each past run needs a row, and those delay the start.
const historyLength = 3 * time.Hour

// past is the shop's made-up history. Its counts come from its runs, because the planner checks one against the other.
type past struct {
	now        time.Time
	deliveries int
	runs       []pastRun
	tally      map[pastMinute]*store.Tally
}

type pastRun struct {
	ended  time.Time
	values string // for insertRuns
}

type pastMinute struct {
	micros   int64
	receiver string
}

const (
	insertRuns = `INSERT INTO waybill_history (delivery_id, event_id, receiver, target, target_digest, outcome, error,
		attempts, starts, max_attempts, claimed_by, due_at, enqueued_at, taken_at, ended_at)
	SELECT column1, column1, column2, column3, x'', iif(column4 = '', 'succeeded', 'retry'), column4,
		column5, column5, 20, 'shop', column6, column7, column7, column8 FROM (VALUES %s);`
	insertEvents = `INSERT INTO waybill_event (id, uid, name, version, recorded_at, headers)
	SELECT event_id, event_id, CASE receiver %s ELSE receiver END, 1, due_at, iif(receiver LIKE '` + stored.OwnPrefix + `%%',
		json_object('` + stored.AsynqHeader + `', '' || json_object('id', 'past-' || event_id, 'type', target)), NULL)
	FROM waybill_history WHERE attempts = 1;
	INSERT INTO sqlite_sequence SELECT 'waybill_delivery', max(id) FROM waybill_event;`
	// A row without a receiver marks a minute in which the backlog was sampled.
	insertTally = `INSERT INTO waybill_tally (minute, receiver, succeeded, retried, owed) VALUES %s;
	INSERT INTO waybill_tally (minute, receiver, bytes)
	SELECT DISTINCT minute, '', (SELECT page_count * page_size FROM pragma_page_count, pragma_page_size) FROM waybill_tally;`
)

// writeHistory fills the empty store, so that the charts and the planner have something to show.
func (s *shop) writeHistory(ctx context.Context, now time.Time) error {
	p := past{now: now, tally: map[pastMinute]*store.Tally{}}
	p.addTraffic(now.Add(-historyLength))
	slices.SortFunc(p.runs, func(a, b pastRun) int { return a.ended.Compare(b.ended) })
	var runs, events, counts []string
	for _, run := range p.runs {
		runs = append(runs, run.values)
	}
	for receiver := range usualRun {
		events = append(events, fmt.Sprintf("WHEN '%s' THEN '%s'", receiver, s.store.Info().Registry.Receiver(receiver).Event))
	}
	for at, n := range p.tally {
		counts = append(counts, fmt.Sprintf("(%d, '%s', %d, %d, %d)", at.micros, at.receiver, n.Succeeded, n.Retried, n.Owed))
	}
	return s.inTx(ctx, func(ctx context.Context, tx *sql.Tx) error {
		_, err := tx.ExecContext(ctx, fmt.Sprintf(insertRuns+insertEvents+insertTally,
			strings.Join(runs, ","), strings.Join(events, " "), strings.Join(counts, ",")))
		return err
	})
}

func (p *past) addTraffic(since time.Time) {
	for at := since; at.Before(p.now); at = at.Add(untilNextOrder(at)) {
		for _, receiver := range []string{stockReserve, invoiceCreate, mailReceipt} {
			p.deliver(receiver, "", at, at)
		}
		p.deliver(stored.AsynqOutbox(taskQueue), anyTaskType(), at, at)
		p.deliver(ledgerPost, oneOf(customers[1:]...), at, at)
		p.deliver(partnerWebhook, oneOf(sellers...), at, at)
		if due := at.Add(reviewDelay); rand.Float64() < shippedShare {
			p.owe(mailReview, at, due)
			p.deliver(mailReview, oneOf(customers...), due, due)
		}
	}
	for at, size := p.now.Add(-firstImportAge), firstImport; at.After(since); at, size = at.Add(-importEvery), importSize {
		for i := range time.Duration(size) {
			p.deliver(partnerWebhook, bigSeller, at, at.Add(i*time.Minute/sellerRate))
		}
	}
	for at := since.Add(campaignEvery / 2); at.Before(p.now); at = at.Add(campaignEvery) {
		free := slices.Repeat([]time.Time{at}, campaignSlots)
		for range campaignEvents() {
			free[0] = p.deliver(campaignSend, "", at, free[0])
			slices.SortFunc(free, time.Time.Compare)
		}
	}
}

// deliver adds the runs of a delivery, as far as they are in the past, and returns when the last one ends.
func (p *past) deliver(receiver, key string, due, start time.Time) (end time.Time) {
	p.deliveries++
	usual := cmp.Or(usualRun[receiver], usualTaskRun(key))
	for attempt, fails := 1, true; fails; attempt++ {
		failure := pastError(receiver, key, p.now.Sub(start))
		fails = failure != ""
		if end = start.Add(about(usual)); end.After(p.now) {
			break
		}
		p.runs = append(p.runs, pastRun{end, fmt.Sprintf("(%d,'%s','%s','%s',%d,%d,%d,%d)",
			p.deliveries, receiver, key, failure, attempt, due.UnixMicro(), start.UnixMicro(), end.UnixMicro())})
		if fails {
			p.at(receiver, end).Retried++
		} else {
			p.at(receiver, end).Succeeded++
		}
		start = end.Add(30*time.Second + rand.N(time.Minute))
	}
	p.owe(receiver, due, end)
	return end
}

// pastError returns the error of a past run, or "". The latest ones succeed, because their retries would still be waiting.
func pastError(receiver, key string, age time.Duration) string {
	isDown, isBusy := age > 33*time.Minute && age < 42*time.Minute, age > 2*time.Minute && rand.Float64() < busyShare
	switch {
	case receiver == mailReceipt && (isDown || isBusy):
		return mailBusy
	case key == imageResize && isBusy:
		return imageTimeout
	}
	return ""
}

// owe counts a delivery in the backlog of each minute that begins between two times.
func (p *past) owe(receiver string, from, to time.Time) {
	for at := clock.Earliest(to, p.now).Truncate(time.Minute); at.After(from); at = at.Add(-time.Minute) {
		p.at(receiver, at).Owed++
	}
}

func (p *past) at(receiver string, at time.Time) *store.Tally {
	minute := pastMinute{at.Truncate(time.Minute).UnixMicro(), receiver}
	if p.tally[minute] == nil {
		p.tally[minute] = &store.Tally{}
	}
	return p.tally[minute]
}
