package memstore

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/waybill-go/waybill/store"
)

// tallyKey is the primary key of table tally.
type tallyKey struct {
	minute   time.Time
	receiver string
}

func (s *Store) AddTally(ctx context.Context, did []store.Tally) error {
	_, err := do(ctx, s, "AddTally", did, func(t *statement) (any, error) {
		for _, add := range did {
			tally := t.tally(add.Receiver)
			tally.Succeeded += add.Succeeded
			tally.Failed += add.Failed
			tally.Retried += add.Retried
			tally.Expired += add.Expired
			t.putTally(tally)
		}
		return nil, nil
	})
	return err
}

// tally returns the receiver's figures of this minute.
func (t *statement) tally(receiver string) store.Tally {
	minute := t.now.Truncate(time.Minute)
	tally, ok := t.tallies.get(tallyKey{minute, receiver})
	if !ok {
		tally = store.Tally{Minute: minute, Receiver: receiver}
	}
	return tally
}

func (t *statement) putTally(tally store.Tally) {
	t.tallies.put(tallyKey{tally.Minute, tally.Receiver}, tally)
}

func (s *Store) Sample(ctx context.Context) error {
	_, err := do(ctx, s, "Sample", nil, func(t *statement) (any, error) {
		database := t.tally("")
		if database.Bytes > 0 {
			return nil, nil // another process was first
		}
		database.Bytes = t.bytes()
		t.putTally(database)
		owed := map[string]int64{}
		for _, row := range t.deliveries.all() {
			owed[row.Receiver]++
		}
		for receiver, rows := range owed {
			tally := t.tally(receiver)
			tally.Owed = rows
			t.putTally(tally)
		}
		return nil, nil
	})
	return err
}

func (s *Store) Tallies(ctx context.Context, since time.Time) ([]store.Tally, error) {
	return do(ctx, s, "Tallies", since, func(t *statement) (found []store.Tally, err error) {
		successes := t.lastSuccesses()
		for key, tally := range t.tallies.all() {
			if key.minute.Before(since) && successes[key.receiver] != key.minute {
				continue
			}
			if database, _ := t.tallies.get(tallyKey{key.minute, ""}); database.Bytes == 0 {
				tally.Owed = -1 // Sample did not run
			}
			found = append(found, tally)
		}
		slices.SortFunc(found, func(a, b store.Tally) int {
			return cmp.Or(a.Minute.Compare(b.Minute), cmp.Compare(a.Receiver, b.Receiver))
		})
		return found, nil
	})
}

func (s *Store) TallyHour(ctx context.Context, begin time.Time) ([]store.Tally, error) {
	return do(ctx, s, "TallyHour", begin, func(t *statement) ([]store.Tally, error) {
		sums := map[string]store.Tally{}
		for key, tally := range t.tallies.all() {
			if key.receiver == "" || key.minute.Before(begin) || !key.minute.Before(begin.Add(time.Hour)) {
				continue
			}
			sum := sums[key.receiver]
			sum.Minute, sum.Receiver = begin, key.receiver
			sum.Succeeded += tally.Succeeded
			sum.Failed += tally.Failed
			sum.Retried += tally.Retried
			sum.Expired += tally.Expired
			sums[key.receiver] = sum
		}
		return slices.SortedFunc(maps.Values(sums), func(a, b store.Tally) int { return cmp.Compare(a.Receiver, b.Receiver) }), nil
	})
}

// lastSuccesses returns the minute of each receiver's newest success.
func (t *statement) lastSuccesses() map[string]time.Time {
	minutes := map[string]time.Time{}
	for key, tally := range t.tallies.all() {
		if tally.Succeeded > 0 {
			minutes[key.receiver] = latest(minutes[key.receiver], key.minute)
		}
	}
	return minutes
}

func (s *Store) Database(ctx context.Context) (store.Database, error) {
	return do(ctx, s, "Database", nil, func(t *statement) (store.Database, error) {
		return store.Database{Bytes: t.bytes()}, nil
	})
}

// bytes returns about how large the tables would be in a database.
func (t *statement) bytes() int64 {
	const empty, perEvent = 8192, 200
	size := int64(empty)
	for _, event := range t.events.all() {
		size += perEvent + int64(len(event.Payload))
	}
	return size
}
