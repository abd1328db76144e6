package prune

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/declared"
	"github.com/waybill-go/waybill/internal/feature/plug"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/internal/storage/taskrows"
	"github.com/waybill-go/waybill/store"
)

// An event with a failed delivery stays until someone has dealt with it, unless a program has declared how long to keep
// it, which may be for privacy.
//
// Such events collect at the old end of the table, where each pass begins, and a relay that runs once would never get past
// a million of them. So the store remembers up to which id it has nothing else. That is checked from the start again once a
// week, to find the failures that have been dealt with since.

const (
	keptUntil     declared.Kind = "kept_until" // its name is empty, and its value is a skip
	maxCandidates               = 10_000       // in one batch
	recheckAfter                = 7 * 24 * time.Hour
)

// candidate is an event that may be one of those.
type candidate struct {
	id        int64
	service   string
	hasFailed bool // nobody has dealt with it, and it has no retention of its own
	changedAt time.Time
}

func scanCandidate(r scan.Row, c *candidate) error {
	return r.Scan(&c.id, &c.service, &c.hasFailed, scan.Time(&c.changedAt))
}

// keepFailures is plug.Feature.Keep. It still has the copies in Asynq's archive deleted, because Redis is no place for a
// backlog without a limit.
func keepFailures(ctx context.Context, p plug.Prune) (kept []int64, err error) {
	if len(p.Failed) == 0 || !p.Request.KeepFailures {
		return nil, nil
	}
	var found []candidate
	if err := p.Tx.Write(ctx, sqldb.Query(&found, scanCandidate, feature.SQL(p.DB).failedAmong, named.Args{"ids": p.Failed})); err != nil {
		return nil, err
	}
	for _, c := range found {
		if c.hasFailed && p.Request.KeepsFailuresOf(c.service) {
			kept = append(kept, c.id)
		}
	}
	if len(kept) == 0 || p.Request.DryRun {
		return kept, nil
	}
	return kept, taskrows.RecordPruned(ctx, p.DB, p.Tx, kept)
}

// skip says that the events up to an id are all kept for their failures.
type skip struct {
	Until    int64     `json:"until"`
	Since    time.Time `json:"since"`    // when the check began
	Declared []string  `json:"declared"` // see store.PruneRequest
}

// skipFor returns the stored skip if it still holds, and otherwise a new one.
func (f facts) skipFor(request store.PruneRequest) (s skip) {
	if json.Unmarshal([]byte(f.skip), &s) != nil || time.Since(s.Since).Abs() > recheckAfter || !slices.Equal(s.Declared, request.Declared) {
		return skip{Since: time.Now(), Declared: request.Declared}
	}
	return s
}

// extend follows the batch that has ended at next. It reports whether that has left nothing but kept failures behind, and
// then stores the longer skip. Recent ones don't count, because their copies in Redis are still there.
func (s *skip) extend(ctx context.Context, st store.Store, request store.PruneRequest, next int64) bool {
	db := st.Tables().Searching()
	left, err := sqldb.Find(ctx, db, "read the events that stay", scanCandidate, feature.SQL(db).failedBetween,
		named.Args{"after": s.Until, "until": next})
	isOther := func(c candidate) bool {
		return !c.hasFailed || !request.KeepsFailuresOf(c.service) || time.Since(c.changedAt) < request.KeepOf(c.service)
	}
	if err != nil || len(left) == 0 || len(left) == maxCandidates || slices.ContainsFunc(left, isOther) {
		return false
	}
	s.Until = next
	value, _ := json.Marshal(s) // cannot fail on the time of a clock
	return declared.TableOf(st).Set(ctx, declared.Fact{Kind: keptUntil, Value: string(value)}) == nil
}

// FailuresGoAt returns when the prune begins to delete the failed deliveries of each receiver, if a retention applies to them.
// It judges by a receiver's oldest and newest failure.
func FailuresGoAt(ctx context.Context, st store.Store, receivers []string) (map[string]time.Time, error) {
	known, err := readFacts(ctx, st)
	if err != nil {
		return nil, err
	}
	db, request, times := st.Tables().Searching(), known.request(known.all), map[string]time.Time{}
	var reads []sqldb.Statement
	for _, receiver := range receivers {
		each := func(r scan.Row) error {
			var service, headers string
			var seconds int64
			var failedAt time.Time
			if err := r.Scan(&service, &seconds, &headers, scan.Time(&failedAt)); err != nil {
				return err
			}
			keep, usual := time.Duration(seconds)*time.Second, request.KeepOf(service)
			if usual >= stored.Forever || (keep == 0 && request.KeepsFailuresOf(service)) {
				return nil
			}
			if !strings.Contains(headers, `"`+stored.DeleteHeader+`":"`+string(waybill.WhenSettled)+`"`) {
				keep = max(keep, usual)
			}
			times[receiver] = clock.EarliestSet(times[receiver], failedAt.Add(keep))
			return nil
		}
		for _, text := range feature.SQL(db).endsOfFailures {
			reads = append(reads, sqldb.Statement{Text: text, Args: []any{named.Args{"receiver": receiver}}, Reset: func() {}, Each: each})
		}
	}
	return times, db.Read(ctx, reads...)
}
