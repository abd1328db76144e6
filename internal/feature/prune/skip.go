package prune

import (
	"cmp"
	"context"
	"encoding/json"
	"math"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/feature/declared"
	"github.com/waybill-go/waybill/internal/feature/failure"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/taskrows"
	"github.com/waybill-go/waybill/store"
)

// Kept failures and the records of actions collect at the old end of the table, where each pass begins, and a relay that runs
// once would never get past a million of them. So the store remembers the ranges of ids that have nothing else, and a pass
// jumps over those. A batch that deletes nothing starts the search for such a range, which only reads, and takes much larger
// steps than a prune.
//
// Someone may deal with these failures later, and a record's year ends, so the ranges are forgotten once a week, and found again.

const (
	keptRanges declared.Kind = "kept_ranges" // its name is empty, and its value is a skipList

	maxRanges   = 500 // the widest ones stay
	firstPage   = 10  // events; small, because most searches end at the first one
	largestPage = 10_000
	forgetAfter = 7 * 24 * time.Hour
)

// idRange has the events after one id, up to and including another.
type idRange struct {
	After int64 `json:"after"`
	Until int64 `json:"until"`
}

// skipList has the ranges in which all events are kept failures or records of actions.
type skipList struct {
	Ranges    []idRange `json:"ranges"`     // in order, and with a gap between any two
	Declared  []string  `json:"declared"`   // see store.PruneRequest
	CheckedAt time.Time `json:"checked_at"` // when the list was begun

	store   store.Store
	request store.PruneRequest
}

// skipList returns the stored list if it still holds, and otherwise an empty one.
func (f facts) skipList(st store.Store, request store.PruneRequest) *skipList {
	s := new(skipList)
	if json.Unmarshal([]byte(f.skip), s) != nil || !slices.Equal(s.Declared, request.Declared) ||
		time.Since(s.CheckedAt).Abs() >= forgetAfter {
		s = &skipList{CheckedAt: time.Now(), Declared: request.Declared}
	}
	s.store, s.request = st, request
	return s
}

// next returns the first range that has events after id.
func (s *skipList) next(id int64) (_ idRange, found bool) {
	i := slices.IndexFunc(s.Ranges, func(r idRange) bool { return r.Until > id })
	if i < 0 {
		return idRange{math.MaxInt64, math.MaxInt64}, false
	}
	return s.Ranges[i], true
}

// past returns where a pass goes on that has got to id.
func (s *skipList) past(id int64) int64 {
	if r, _ := s.next(id); r.After <= id {
		return r.Until
	}
	return id
}

// search adds the kept events that directly follow id. Recent ones don't count, because their copies in Redis have to
// stay until they are old. An error only ends the search, since the pass can do without it.
func (s *skipList) search(ctx context.Context, id int64) {
	for limit := firstPage; ; limit = min(10*limit, largestPage) {
		id = s.past(id)
		following, hasFollowing := s.next(id)
		page, err := s.read(ctx, idRange{id, following.After}, limit)
		var kept []int64
		for _, c := range page {
			if !c.isKept(s.request) || !c.isOld(s.request) {
				break
			}
			kept = append(kept, c.id)
		}
		found := idRange{After: id}
		switch {
		case err != nil:
			return
		case hasFollowing && len(kept) == len(page) && len(page) < limit:
			found.Until = following.After
		case len(kept) == 0:
			return
		default:
			found.Until = kept[len(kept)-1]
		}
		if db := s.store.Tables().Searching(); taskrows.RecordPruned(ctx, db, db, kept) != nil {
			return
		}
		if s.add(found); s.save(ctx) != nil || len(kept) < limit {
			return
		}
		id = found.Until
	}
}

// add takes a range that overlaps no other.
func (s *skipList) add(added idRange) {
	all := append(s.Ranges, added)
	slices.SortFunc(all, func(a, b idRange) int { return cmp.Compare(a.After, b.After) })
	s.Ranges = nil
	for _, r := range all {
		if last := len(s.Ranges) - 1; last >= 0 && s.Ranges[last].Until == r.After {
			s.Ranges[last].Until = r.Until
		} else {
			s.Ranges = append(s.Ranges, r)
		}
	}
	if len(s.Ranges) > maxRanges {
		narrowest := slices.MinFunc(s.Ranges, func(a, b idRange) int { return cmp.Compare(a.Until-a.After, b.Until-b.After) })
		s.Ranges = slices.DeleteFunc(s.Ranges, func(r idRange) bool { return r == narrowest })
	}
}

// read returns the first events of a range. It then pauses for as long as that took, to leave the database to the claims.
func (s *skipList) read(ctx context.Context, r idRange, limit int) ([]candidate, error) {
	db, began := s.store.Tables().Searching(), time.Now()
	onlookers, err := failure.Onlookers(ctx, db, db.Read)
	if err != nil {
		return nil, err
	}
	page, err := sqldb.Find(ctx, db, "look for kept failures", scanCandidate, feature.SQL(db).failedBetween,
		named.Args{"after": r.After, "until": r.Until, "limit": limit}, onlookers)
	clock.Sleep(ctx, time.Since(began))
	return page, err
}

func (s *skipList) save(ctx context.Context) error {
	value, _ := json.Marshal(s) // cannot fail on the time of a clock
	return declared.TableOf(s.store).Set(ctx, declared.Fact{Kind: keptRanges, Value: string(value)})
}
