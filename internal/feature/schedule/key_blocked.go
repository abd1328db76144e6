package schedule

import (
	"context"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/base/panics"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/store"
)

// lockWait is how long a page waits for an ordered key. If that was in vain, pages don't wait for as long again.
const lockWait = time.Second

// blockedKeys are the keys whose events keep meeting a lock. A page that has locked rows must not wait for an ordered key,
// because its holder may be waiting for one of those rows. But without waiting, it would never get a key that the
// application's transactions pass from one to the next. So the next page joins the queue for one such key before it locks
// any row, and then continues as usual.
type blockedKeys struct {
	queue  []*keyStep // oldest first
	waitAt time.Time
}

// add leaves out a key that has met its first lock, because that is usually gone by the next try.
func (b *blockedKeys) add(steps []*keyStep) {
	for _, s := range steps {
		if !s.isBlocked || s.row.Error == "" {
			continue
		}
		known := slices.IndexFunc(b.queue, func(queued *keyStep) bool { return queued.row.Key == s.row.Key })
		if known >= 0 {
			b.queue[known] = s
		} else if len(b.queue) < maxPage {
			b.queue = append(b.queue, s)
		}
	}
}

// nextBlocked returns the key that the next page should wait for, or nil. It passes over those that have moved on.
func (f *keyFirer) nextBlocked(ctx context.Context) (*keyStep, error) {
	b := &f.blocked
	for len(b.queue) > 0 && !time.Now().Before(b.waitAt) {
		s := b.queue[0]
		b.queue = b.queue[1:]
		row, err := KeysOf(f.store).Row(ctx, f.name, s.row.Key)
		if err != nil {
			return nil, err
		}
		if row.Next.Equal(s.row.Next) {
			f.calls.restore(s) // a new call could outlast the page, and lose it the lock
			return s, nil
		}
	}
	return nil, nil
}

// awaitBlocked ignores an error of the wait, because firing the event meets the same cause, and records it for the key.
func (p *keyPage) awaitBlocked(ctx context.Context, in store.Store) error {
	if p.waitsFor == nil {
		return nil
	}
	if err := KeysOf(in).db.LimitLockWaits(ctx, sqldb.WaitUpTo(lockWait)); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, fireTimeout)
	defer cancel()
	defer panics.Catch(new(error))
	_ = port.Of(in).LockKeys(ctx, func(each func(any) error) error { return each(p.waitsFor.event) })
	return nil
}

// endWait keeps a transaction that stays open from using up all of the relay's time.
func (b *blockedKeys) endWait(p *keyPage) {
	hasWorked := func(s *keyStep) bool { return s.row.Key == p.waitsFor.row.Key && s.hasFired() }
	if p.waitsFor != nil && !slices.ContainsFunc(p.steps, hasWorked) {
		b.waitAt = time.Now().Add(lockWait)
	}
}
