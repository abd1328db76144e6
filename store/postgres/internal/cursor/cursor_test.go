package cursor

import (
	"testing"
	"time"
)

var mail = []string{"mail"}

// testBundle has positions with a clock that only the test moves.
type testBundle struct {
	*testing.T
	*Positions
	time time.Time
}

func setup(t *testing.T) *testBundle {
	t.Parallel()
	b := &testBundle{T: t, time: time.Unix(1_000_000, 0)}
	b.Positions = New(func() time.Time { return b.time })
	return b
}

func (b *testBundle) wait(d time.Duration) { b.time = b.time.Add(d) }

// nextSearch waits until a search begins.
func (b *testBundle) nextSearch() *Search {
	b.Helper()
	for end := b.time.Add(time.Hour); b.time.Before(end); b.wait(10 * time.Millisecond) {
		if s := b.BeginSearch(); s != nil {
			return s
		}
	}
	b.Fatal("no search began")
	return nil
}

func (b *testBundle) runSearch(took time.Duration, found Found) *Search {
	b.Helper()
	s := b.nextSearch()
	b.wait(took)
	b.EndSearch(s, found)
	return s
}

func (b *testBundle) wantTime(what string, got, want time.Time) {
	b.Helper()
	if !got.Equal(want) {
		b.Errorf("%s: got %s, want %s", what, got, want)
	}
}

// A search finishes while a claim is on its way. The claim must not undo its result.
func TestAClaimKeepsWhatASearchFound(t *testing.T) {
	b := setup(t)
	newest, older := b.time, b.time.Add(-time.Hour)
	b.Advance(mail, b.Due(mail), newest)
	from := b.Due(mail)
	b.wantTime("after a claim", from[0], newest.Add(-margin))

	b.runSearch(0, Found{Due: []Row{{"mail", older}}})
	b.Advance(mail, from, newest.Add(time.Second))
	b.wantTime("after a claim beside the search", b.Due(mail)[0], older)

	b.Advance(mail, b.Due(mail), newest)
	b.wantTime("after the next claim", b.Due(mail)[0], newest.Add(-margin))
	b.Forget()
	b.wantTime("after Forget", b.Due(mail)[0], time.Time{})
}

// A search looks for the claimed rows of some receivers. Those of another one can be older.
func TestClaimedRowsOfANewReceiverAreFound(t *testing.T) {
	b := setup(t)
	b.OldestClaimed(mail)
	b.runSearch(0, Found{Claimed: []int64{100}})
	if from := b.OldestClaimed(mail); from != 100 {
		t.Errorf("claimed rows are read from id %d, want 100", from)
	}
	s := b.nextSearch()
	if from := b.OldestClaimed([]string{"mail", "stock"}); from != 0 {
		t.Errorf("claimed rows of a new receiver are read from id %d, want 0", from)
	}
	b.EndSearch(s, Found{Claimed: []int64{100}})
	if from := b.OldestClaimed(mail); from != 0 {
		t.Errorf("after a search without the new receiver, rows are read from id %d, want 0", from)
	}
}

func TestASearchKeepsARowThatWasClaimedBesideIt(t *testing.T) {
	b := setup(t)
	b.OldestClaimed(mail)
	s := b.nextSearch()
	b.Claimed([]int64{9, 7})
	b.EndSearch(s, Found{Claimed: []int64{None}})
	if from := b.OldestClaimed(mail); from != 7 {
		t.Errorf("claimed rows are read from id %d, want 7", from)
	}
}

func TestSlowSearchesAreRare(t *testing.T) {
	b := setup(t)
	for took, want := range map[time.Duration]time.Duration{
		0: searchInterval, time.Second: 50 * time.Second, 30 * time.Second: time.Minute,
	} {
		first, second := b.runSearch(took, Found{}), b.runSearch(0, Found{})
		if interval := second.began.Sub(first.began); interval != want {
			t.Errorf("after a search of %s the next one begins %s later, want %s", took, interval, want)
		}
	}
}

func TestSearchesDoNotOverlap(t *testing.T) {
	b := setup(t)
	b.nextSearch()
	b.wait(time.Hour)
	if b.BeginSearch() != nil {
		t.Error("a second search began")
	}
}

func TestOnlyAnIdleStoreWithQuickSearchesSharesThem(t *testing.T) {
	b := setup(t)
	for _, c := range []struct {
		took    time.Duration
		claimed []int64
		want    bool
	}{{want: true}, {took: time.Second}, {claimed: []int64{1}}} {
		b.runSearch(c.took, Found{})
		b.Claimed(c.claimed)
		b.wait(time.Minute)
		s := b.BeginIdleSearch()
		if (s != nil) != c.want {
			t.Errorf("%+v: got %+v", c, s)
		}
		if s != nil {
			b.wait(time.Second) // a slow read in the same transaction
			b.EndSearch(s, Found{})
			if next := b.runSearch(0, Found{}); next.began.Sub(s.began) != time.Second {
				t.Errorf("the next search began after %s, want at once", next.began.Sub(s.began))
			}
		}
	}
}

func TestOnlyBusyStoresWithSlowSearchesStartNear(t *testing.T) {
	b := setup(t)
	from := []time.Time{b.time}
	for _, c := range []struct {
		rows   int
		search time.Duration
		whole  int
	}{{1000, time.Second, 4}, {1000, time.Millisecond, 100}, {10, time.Second, 100}} {
		b.runSearch(c.search, Found{})
		b.Claimed(nil)
		b.wait(time.Second)
		b.Claimed(make([]int64, c.rows))
		whole := 0
		for range 100 {
			b.wait(10 * time.Millisecond)
			if b.Near(mail, from)[0].Equal(from[0]) {
				whole++
			}
		}
		if whole != c.whole {
			t.Errorf("%+v: %d of 100 claims in a second used the whole margin", c, whole)
		}
	}
}

func TestOrderedStartWaitsForOpenTransactions(t *testing.T) {
	b := setup(t)
	for _, claim := range []struct{ oldest, own, newest, want int64 }{
		{oldest: 5, own: 10, newest: 100},
		{oldest: 5, own: 20, newest: 200}, // transaction 5 is still open
		{oldest: 15, own: 30, newest: 300, want: 100},
		{oldest: 40, own: 40, newest: 150, want: 150}, // the claim got the first rows of transaction 15
	} {
		got := b.PassOrdered(claim.oldest, Checkpoint{claim.own, time.Unix(claim.newest, 0)})
		if got.IsZero() != (claim.want == 0) || (!got.IsZero() && got.Unix() != claim.want) {
			t.Errorf("%+v: got %d", claim, got.Unix())
		}
	}
}

func TestTurnRequestsWaitForOpenTransactions(t *testing.T) {
	b := setup(t)
	for _, claim := range []struct{ oldest, own, at, want int64 }{
		{oldest: 5, own: 10, at: 100},
		{oldest: 5, own: 20, at: 200}, // transaction 5 is still open
		{oldest: 15, own: 30, at: 300, want: 100},
		{oldest: 15, own: 40, at: 50, want: 50}, // the clock was set back
	} {
		b.PassRequests("mail", claim.oldest, Checkpoint{claim.own, time.Unix(claim.at, 0)})
		var want time.Time
		if claim.want > 0 {
			want = time.Unix(claim.want, 0).Add(-requestMargin)
		}
		b.wantTime("requests", b.Requests(mail, b.Due(mail))[0], want)
	}
	position, older := b.Requests(mail, b.Due(mail))[0], time.Unix(45, 0)
	first, second := b.runSearch(0, Found{}), b.runSearch(0, Found{Requests: []Row{{"mail", older}}})
	b.wantTime("the start of the first search", first.RequestsFrom[0], time.Time{})
	b.wantTime("the start of the second search", second.RequestsFrom[0], position.Add(-margin))
	b.wantTime("its end", second.RequestsBefore[0], position)
	b.wantTime("requests after it", b.Requests(mail, b.Due(mail))[0], older)
}
