package postgres

import (
	"testing"
	"time"
)

func TestOrderedStartWaitsForOpenTransactions(t *testing.T) {
	t.Parallel()
	starts := newClaimStarts()
	for _, claim := range []struct{ oldest, own, newest, want int64 }{
		{oldest: 5, own: 10, newest: 100},
		{oldest: 5, own: 20, newest: 200}, // transaction 5 is still open
		{oldest: 15, own: 30, newest: 300, want: 100},
		{oldest: 40, own: 40, newest: 150, want: 150}, // the claim got the first rows of transaction 15
	} {
		got, ok := starts.passMark(claim.oldest, orderMark{claim.own, time.Unix(claim.newest, 0)})
		if ok != (claim.want > 0) || ok && got.Unix() != claim.want {
			t.Errorf("%+v: got %d, %t", claim, got.Unix(), ok)
		}
	}
}
