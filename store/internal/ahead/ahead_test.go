package ahead

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill/store"
)

type testBundle struct {
	*testing.T
	lists            Lists
	due              []int64 // oldest first
	staysDue         bool
	err              error
	searches, claims int
}

// test runs f with the due rows 1 to 5,000.
func test(t *testing.T, f func(*testBundle)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { f(&testBundle{T: t, due: span(1, 5000)}) })
}

func span(first, last int64) (ids []int64) {
	for id := first; id <= last; id++ {
		ids = append(ids, id)
	}
	return ids
}

func (b *testBundle) claim(limit int, want []int64) (keep func()) {
	b.Helper()
	var got []int64
	keep, err := b.lists.Claim(store.ClaimRequest{Limit: limit}, Rows{
		Search: func(n int) ([]int64, error) {
			b.searches++
			return slices.Clone(b.due[:min(n, len(b.due))]), b.err
		},
		Claim: func(listed []int64, n int) (ids []int64, err error) {
			b.claims++
			for _, id := range listed {
				if _, due := slices.BinarySearch(b.due, id); due && len(ids) < n {
					ids = append(ids, id)
				}
			}
			b.due = slices.DeleteFunc(b.due, func(id int64) bool { return !b.staysDue && slices.Contains(ids, id) })
			got = append(got, ids...)
			slices.Reverse(ids)
			return ids, nil
		},
	})
	if err != b.err || !slices.Equal(got, want) {
		b.Fatalf("claimed %v, want %v: %v", got, want, err)
	}
	return keep
}

func TestBatchesAreFullAcrossSearches(t *testing.T) {
	test(t, func(b *testBundle) {
		for first := int64(1); first < 4900; first += 70 {
			b.claim(70, span(first, first+69))()
		}
		if b.searches != 3 {
			b.Errorf("%d searches, want 3", b.searches)
		}
	})
}

func TestRowsOfOtherRelaysCostFewStatements(t *testing.T) {
	test(t, func(b *testBundle) {
		b.claim(1, span(1, 1))()
		b.due = span(3000, 5000)
		if b.claim(1, span(3000, 3000)); b.claims > 8 {
			b.Errorf("%d statements, want at most 8", b.claims)
		}
	})
}

func TestAnOlderRowWaitsForASecond(t *testing.T) {
	test(t, func(b *testBundle) {
		b.claim(2, span(1, 2))()
		b.due = append([]int64{1}, b.due...)
		b.claim(2, span(3, 4))()
		time.Sleep(time.Second)
		b.claim(2, []int64{1, 5})
	})
}

func TestRowsOfARollbackComeFirst(t *testing.T) {
	test(t, func(b *testBundle) {
		b.claim(2, span(1, 2))()
		b.staysDue = true
		b.claim(2, span(3, 4))
		b.claim(2, span(3, 4))
	})
}

func TestNoRowIsTwiceInABatch(t *testing.T) {
	test(t, func(b *testBundle) {
		b.due, b.staysDue = span(1, 150), true
		b.claim(100, span(1, 100))()
		b.claim(200, append(span(101, 150), span(1, 100)...))
	})
}

func TestAFailedSearchIsReported(t *testing.T) {
	test(t, func(b *testBundle) {
		b.err = errors.New("connection refused")
		b.claim(1, nil)
	})
}
