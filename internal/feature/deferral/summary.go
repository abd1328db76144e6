package deferral

import (
	"context"
	"time"

	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// Summary counts a receiver's unfinished deliveries for the status.
type Summary struct {
	Snoozed          int64 // at any time in their lives
	Unavailable      int64 // in their last run
	Parked, Running  int64 // of Unavailable
	UnavailableSince time.Time

	Others int64 // pending ones with any other error
}

// Exist reports whether any delivery has been snoozed or is unavailable.
func (s Summary) Exist() bool { return s.Snoozed+s.Unavailable > 0 }

const countDeferred = "count the deferred deliveries"

// Summarize returns an empty Summary unless a sample has such a delivery, so that other large backlogs aren't counted.
// Otherwise it counts them all, because a sample would miss a few failing ones among many that are snoozed, and an alarm
// depends on those.
func (t Table) Summarize(ctx context.Context, receiver string, now time.Time) (Summary, error) {
	if marked, err := t.sampleIsMarked(ctx, receiver); !marked {
		return Summary{}, err
	}
	read := func(r scan.Row, s *Summary) error {
		return r.Scan(&s.Snoozed, &s.Unavailable, &s.Parked, &s.Running, scan.Shown(&s.UnavailableSince), &s.Others)
	}
	return sqldb.FindOne(ctx, t.db.Searching(), countDeferred, read, t.sql().summary, named.Args{"receiver": receiver, "at": now})
}

func (t Table) sampleIsMarked(ctx context.Context, receiver string) (bool, error) {
	n, err := sqldb.FindOne(ctx, t.db.PlannedForArgs(), countDeferred, scan.One[int], t.sql().markedInSample,
		named.Args{"receiver": receiver})
	return n > 0, err
}

// OtherRetries returns the next deliveries of Summary.Others.
func (t Table) OtherRetries(ctx context.Context, receiver string, limit int) ([]int64, error) {
	return sqldb.Find(ctx, t.db.Searching(), "read the next retries", scan.One[int64], t.sql().otherRetries,
		named.Args{"receiver": receiver, "limit": limit})
}

// Ages says since when the oldest deliveries have been due, if a snooze counts as a new due time. That can be in the future.
type Ages struct{ All, NotRunning time.Time }

// Ages reads all unfinished deliveries of a receiver. If it is ordered, a snooze counts for its whole key.
func (t Table) Ages(ctx context.Context, receiver string, ordered bool) (Ages, error) {
	text := t.sql().ages
	if ordered {
		text = t.sql().agesOfKeys
	}
	read := func(r scan.Row, a *Ages) error { return r.Scan(scan.Shown(&a.All), scan.Shown(&a.NotRunning)) }
	return sqldb.FindOne(ctx, t.db.Searching(), "find the oldest delivery", read, text, named.Args{"receiver": receiver})
}

// recentAttempts is how far Recent looks back in the history.
const recentAttempts int64 = 100_000

// Recent is what the newest attempts say about a receiver's outage.
type Recent struct {
	DownSince time.Time // the first unavailable run after the last success, or zero
	Delivery  int64     // of the last unavailable run, or 0
}

// Recent reads the history, because deliveries that keep expiring or being replaced are younger than their outage.
func (t Table) Recent(ctx context.Context, receiver string) (Recent, error) {
	read := func(r scan.Row, into *Recent) error { return r.Scan(scan.Shown(&into.DownSince), &into.Delivery) }
	return sqldb.FindOne(ctx, t.db.Searching(), "find the start of an outage", read, t.sql().recent,
		named.Args{"receiver": receiver, "attempts": recentAttempts})
}
