package window

import (
	"testing"
	"time"

	"github.com/waybill-go/waybill/store"
)

func TestMessageThatIsSentAgainCountsOnce(t *testing.T) {
	t.Parallel()
	b := setup(Rules{})
	b.send(10)
	b.sleep(time.Minute)
	b.resend(store.ClaimRequest{Limit: 10}, 1, 2)
	b.want(t, "after the copies", 10, start-10)
	b.take(1, 10)
	b.look()
	b.want(t, "the long wait of a copy must not shrink the window", 0, start)
}

func TestMessageOfAnotherRelayDoesNotCount(t *testing.T) {
	t.Parallel()
	for _, isTaken := range []bool{true, false} {
		b := setup(Rules{})
		b.send(1)
		b.sleep(time.Hour)
		b.rows[0] = queued(1, b.now)
		if isTaken {
			b.take(1, 1)
		}
		if claimedAt := b.Look(b.now, b.rows); !claimedAt.IsZero() {
			t.Error("the take of another message counts as that of this one")
		}
		b.want(t, "after another relay has claimed the row", 0, start)
	}
}

func TestShareFollowsTheForeignMessages(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ own, foreign, size int }{
		{100, 1000, 1000}, {400, 1000, 700}, {50, 1000, 1000}, {100, 10, start}, {100, 1e6, largestShare},
	} {
		b := setup(Rules{})
		b.send(100)
		if b.Share(c.own, c.foreign); b.Size() != c.size {
			t.Errorf("%+v: the size is %d", c, b.Size())
		}
	}
}
