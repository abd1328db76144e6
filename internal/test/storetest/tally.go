package storetest

import (
	"slices"
	"sync"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

var tallyCases = []testCase{
	{"adds up what processes did in a minute", func(b *testBundle) {
		b.setup("a")
		b.beginMinute(-hour)
		began := b.now().Truncate(time.Minute)
		b.tally(store.Tally{Receiver: "a", Succeeded: 5, Failed: 1, Retried: 2, Expired: 3}, store.Tally{Receiver: "b", Failed: 1})
		b.tally(store.Tally{Receiver: "a", Succeeded: 1, Failed: 10, Retried: 20, Expired: 30, Minute: b.now(), Owed: 7, Bytes: 7})
		b.tally()
		equal(b, "figures", b.tallies(began), []store.Tally{
			{Minute: began, Receiver: "a", Succeeded: 6, Failed: 11, Retried: 22, Expired: 33, Owed: -1},
			{Minute: began, Receiver: "b", Failed: 1, Owed: -1},
		})
	}},
	{"adds both of two entries of one receiver", func(b *testBundle) {
		b.setup()
		b.beginMinute(0)
		b.tally(store.Tally{Receiver: "a", Succeeded: 1}, store.Tally{Receiver: "a", Succeeded: 2})
		equal(b, "successes", b.tallies(time.Time{})[0].Succeeded, 3)
	}},
	{"keeps the minutes apart, oldest first", func(b *testBundle) {
		b.setup()
		for _, ago := range []time.Duration{3 * hour, hour, 2 * hour} {
			b.beginMinute(-ago)
			b.tally(store.Tally{Receiver: "a", Failed: int64(ago / hour)})
		}
		b.SetClock(0)
		var failed []int64
		for _, tally := range b.tallies(b.now().Add(-150 * time.Minute)) {
			failed = append(failed, tally.Failed)
		}
		equal(b, "failures of the last 150 minutes", failed, []int64{2, 1})
	}},
	{"returns the last success of a receiver without one since", func(b *testBundle) {
		b.setup()
		for ago := 5; ago > 0; ago-- {
			b.beginMinute(-time.Duration(ago) * hour)
			b.tally(store.Tally{Receiver: "works", Succeeded: int64(ago)})
			if ago > 2 {
				b.tally(store.Tally{Receiver: "down", Succeeded: int64(ago)}, store.Tally{Receiver: "never", Failed: 1})
			} else {
				b.tally(store.Tally{Receiver: "down", Retried: 1})
			}
		}
		b.SetClock(0)
		got := map[string][]int64{}
		for _, tally := range b.tallies(b.now().Add(-90 * time.Minute)) {
			got[tally.Receiver] = append(got[tally.Receiver], tally.Succeeded)
		}
		equal(b, "successes of each minute", got, map[string][]int64{"works": {1}, "down": {3, 0}})
	}},
	{"keeps the figures of many processes at once", func(b *testBundle) {
		b.setup()
		did := []store.Tally{{Receiver: "a", Succeeded: 1}, {Receiver: "b", Failed: 1}, {Receiver: "c", Retried: 1}, {Receiver: "d", Expired: 1}}
		const processes, times = 6, 25
		var wg sync.WaitGroup
		for i := range processes {
			other, own := b.second(), slices.Clone(did)
			if i%2 == 1 {
				slices.Reverse(own)
			}
			wg.Go(func() {
				for range times {
					if err := other.Store.AddTally(b.ctx, own); err != nil {
						b.Error(err)
					}
				}
			})
		}
		wg.Wait()
		var sum store.Tally
		for _, tally := range b.tallies(time.Time{}) {
			sum.Succeeded += tally.Succeeded
			sum.Failed += tally.Failed
			sum.Retried += tally.Retried
			sum.Expired += tally.Expired
		}
		const all = processes * times
		equal(b, "sum", sum, store.Tally{Succeeded: all, Failed: all, Retried: all, Expired: all})
	}},
	{"has what each receiver owes, and the size of the tables, once a minute", func(b *testBundle) {
		b.setup("a", "b", "c")
		offset := b.beginMinute(0)
		b.tally(store.Tally{Receiver: "c", Succeeded: 4})
		b.parcels(3)
		b.record(b.take(messagesOf(b.claim(1, "a"))...)[0], succeeded)
		b.record(b.take(messagesOf(b.claim(1, "a"))...)[0], store.Ack{Status: waybill.Pending, Wait: hour})
		b.claim(2, "b")
		b.cancel(store.Filter{Receiver: "c"}, 3, 0)
		b.sample()
		first := b.tallies(time.Time{})
		minute := b.now().Truncate(time.Minute)
		if first[0].Bytes <= 0 {
			b.Fatalf("the size of the tables is %d bytes", first[0].Bytes)
		}
		equal(b, "figures", first, []store.Tally{
			{Minute: minute, Bytes: first[0].Bytes}, // of the whole database
			{Minute: minute, Receiver: "a", Owed: 2},
			{Minute: minute, Receiver: "b", Owed: 3},
			{Minute: minute, Receiver: "c", Succeeded: 4, Owed: 0},
		})
		b.parcels(1)
		b.sample()
		other := b.second()
		other.SetClock(offset)
		other.sample()
		b.tally(store.Tally{Receiver: "a", Succeeded: 1})
		first[1].Succeeded = 1
		equal(b, "figures after another sample in the minute", b.tallies(time.Time{}), first)
		b.beginMinute(time.Minute)
		b.sample()
		all := b.tallies(time.Time{})
		equal(b, "figures in the next minute", all[len(all)-3:], []store.Tally{
			{Minute: all[len(all)-1].Minute, Receiver: "a", Owed: 3},
			{Minute: all[len(all)-1].Minute, Receiver: "b", Owed: 4},
			{Minute: all[len(all)-1].Minute, Receiver: "c", Owed: 1},
		})
	}},
	{"is written once by many samples at once", func(b *testBundle) {
		b.setup("a")
		b.parcels(2)
		offset := b.beginMinute(0)
		var wg sync.WaitGroup
		for range 8 {
			other := b.second()
			other.SetClock(offset)
			wg.Go(func() {
				if err := other.Store.Sample(b.ctx); err != nil {
					b.Error(err)
				}
			})
		}
		wg.Wait()
		found := b.tallies(time.Time{})
		equal(b, "figures", [2]any{len(found), found[1].Owed}, [2]any{2, int64(2)})
	}},
	{"is not needed to read the size of the database", func(b *testBundle) {
		b.setup("a")
		database, err := b.Store.Database(b.ctx)
		if valueOf(b, database, err).Bytes <= 0 {
			b.Fatalf("got %+v", database)
		}
	}},
}

// beginMinute sets the clock to the begin of a minute, about offset from now, so that what
// a test does next falls into one minute. It returns the clock's offset.
func (b *testBundle) beginMinute(offset time.Duration) time.Duration {
	b.Helper()
	b.SetClock(0)
	return b.setTime(b.now().Add(offset + time.Minute).Truncate(time.Minute))
}

func (b *testBundle) setTime(at time.Time) (offset time.Duration) {
	b.Helper()
	b.SetClock(0)
	offset = at.Sub(b.now())
	b.SetClock(offset)
	return offset
}

func (b *testBundle) tally(did ...store.Tally) {
	b.Helper()
	b.must(b.Store.AddTally(b.ctx, did))
}

func (b *testBundle) sample() {
	b.Helper()
	b.must(b.Store.Sample(b.ctx))
}

func (b *testBundle) tallies(since time.Time) []store.Tally {
	b.Helper()
	found, err := b.Store.Tallies(b.ctx, since)
	return valueOf(b, found, err)
}
