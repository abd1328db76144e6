// Package ahead lets many claims share one search.
//
// A claim takes the oldest rows first. No index has expired rows in that order, nor the due rows of many receivers
// together. So a claim would read and sort all of them to take 100, and a backlog of n rows would cost n² reads.
// Instead one search lists the ids for many claims. The ids are only candidates, because other relays claim the same
// rows. A claim checks each row again. A list has a short life, because it lacks rows that appear after its search.
package ahead

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/waybill-go/waybill/store"
)

const (
	// FewReceivers is the most receivers for which each claim searches its own due rows.
	FewReceivers = 16
	// shortList is the longest list that is not kept, because it would save few searches.
	shortList = 100
)

// bounds returns the size and the lifetime of a list. An older row that appears after a search waits
// that long at most.
func bounds(request store.ClaimRequest) (int, time.Duration) {
	if request.Expired || request.Lost {
		return max(100_000, request.Limit), 30 * time.Second
	}
	// Ten claims, rounded up because PostgreSQL prepares a statement for each size.
	return (10*request.Limit + 1999) / 2000 * 2000, time.Second
}

// Lists has the ids that searches have found and claims have not used yet. It is safe for
// concurrent use.
type Lists struct {
	mu    sync.Mutex
	byKey map[key]list
}

type key struct {
	receivers     string
	expired, lost bool
}

type list struct {
	ids   []int64
	until time.Time
}

// Rows are the statements of one kind of claim.
type Rows struct {
	// Search returns the ids of the first n rows, oldest first.
	Search func(n int) ([]int64, error)
	// Claim claims the first n of these rows that still match, and returns their ids in any order.
	Claim func(ids []int64, n int) ([]int64, error)
}

// Claim claims rows of the last search, and searches again if they are too few. Call keep after the
// commit. Without that, the next claim begins with a search.
func (l *Lists) Claim(request store.ClaimRequest, rows Rows) (keep func(), err error) {
	k := key{receivers: strings.Join(request.Receivers, "\x00"), expired: request.Expired, lost: request.Lost}
	next := l.remove(k)
	keep = func() { l.put(k, next) }
	claimed := map[int64]bool{}
	if err := next.claim(rows, request.Limit, claimed); err != nil || len(claimed) == request.Limit {
		return keep, err
	}
	size, lifetime := bounds(request)
	ids, err := rows.Search(size)
	if err != nil {
		return keep, err
	}
	next = list{ids: slices.DeleteFunc(ids, func(id int64) bool { return claimed[id] })} // a lease can expire at once
	if len(ids) > shortList {
		next.until = time.Now().Add(lifetime)
	}
	return keep, next.claim(rows, request.Limit, claimed)
}

// claim offers more ids than it needs, because other relays claim the same rows.
func (l *list) claim(rows Rows, limit int, claimed map[int64]bool) error {
	for n := 4 * min(limit, len(l.ids)); len(l.ids) > 0 && len(claimed) < limit; n *= 4 {
		used := min(n, len(l.ids))
		ids, err := rows.Claim(l.ids[:used], limit-len(claimed))
		if err != nil {
			return err
		}
		for _, id := range ids {
			claimed[id] = true
		}
		for len(claimed) == limit && !claimed[l.ids[used-1]] { // the ids after the last claimed row were not needed
			used--
		}
		l.ids = l.ids[used:]
	}
	return nil
}

func (l *Lists) remove(k key) list {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.byKey, func(_ key, old list) bool { return !time.Now().Before(old.until) })
	found := l.byKey[k]
	delete(l.byKey, k)
	return found
}

func (l *Lists) put(k key, rest list) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byKey == nil {
		l.byKey = map[key]list{}
	}
	if len(rest.ids) > 0 {
		l.byKey[k] = rest
	}
}
