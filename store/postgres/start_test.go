package postgres

import (
	"context"
	"errors"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// age makes all pending rows older than the start of later claims.
func (b *testBundle) age() {
	b.Helper()
	run(b, b.pool, "UPDATE waybill.delivery SET available_at = available_at - interval '1 hour' WHERE status = 'pending'")
}

// Rows can become due that are older than rows that were claimed before, for example when
// a long transaction commits. Claims find them soon.
func TestClaimsFindOlderRows(t *testing.T) {
	t.Parallel()
	b := setup(t, 3)
	b.fire(1)
	if n := len(b.claim(10, "mail", "stock")); n != 2 {
		t.Fatalf("claimed %d rows, want 2", n)
	}
	for range 2 {
		b.fire(3)
		b.age()
		b.fire(1) // claims of new rows must not hide the older ones
		found := 0
		b.until("all rows are claimed", func() bool {
			found += len(b.claim(10, "mail")) + len(b.claim(10, "mail", "stock"))
			return found == 8
		})
	}
}

// A transaction of ordinary length commits after newer rows were claimed.
func TestClaimsFindALateCommitAtOnce(t *testing.T) {
	t.Parallel()
	b := setup(t, 3)
	late, err := b.pool.Begin(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer late.Rollback(context.Background())
	if _, err := b.store.Fire(t.Context(), late, orderPlaced{1}); err != nil {
		t.Fatal(err)
	}
	b.fire(1)
	if n := len(b.claim(10, "mail", "stock")); n != 2 {
		t.Fatalf("claimed %d rows, want 2", n)
	}
	if err := late.Commit(t.Context()); err != nil {
		t.Fatal(err)
	}
	if one, other := len(b.claim(10, "mail")), len(b.claim(10, "mail", "stock")); one != 1 || other != 1 {
		t.Errorf("claimed %d and %d rows, want 1 and 1", one, other)
	}
}

// A relay claims in a transaction, and the queue refuses the messages. The next claim must begin
// with the same rows.
func TestClaimsAfterARollbackFindTheSameRows(t *testing.T) {
	t.Parallel()
	b := setup(t, 3)
	b.fire(2)
	b.age()
	b.fire(1)
	refused := errors.New("refused")
	err := b.store.Transaction(t.Context(), "", func(_ context.Context, _ any, in store.Store) error {
		if n := len(claimIn(t, in, 10, "mail")); n != 3 {
			t.Errorf("claimed %d rows, want 3", n)
		}
		return refused
	})
	if !errors.Is(err, refused) {
		t.Error(err)
	}
	if n := len(b.claim(10, "mail")); n != 3 {
		t.Errorf("claimed %d rows after the rollback, want 3", n)
	}
}

// A search finishes while a claim is on its way. The claim must not undo its result.
func TestAClaimKeepsWhatASearchFound(t *testing.T) {
	t.Parallel()
	o, mail := &operations{shared: &shared{starts: newClaimStarts()}}, []string{"mail"}
	now := time.Now()
	start := func() time.Time { return o.starts.byReceiver["mail"] }
	o.claimed(mail, make([]time.Time, 1), now)
	if want := now.Add(-claimMargin); !start().Equal(want) {
		t.Errorf("claims start at %s, want %s", start(), want)
	}
	before := []time.Time{start()}
	older := now.Add(-time.Hour)
	o.starts.searched(now, []olderRow{{"mail", older}}, nil)
	o.claimed(mail, before, now.Add(time.Second))
	if !start().Equal(older) {
		t.Errorf("claims start at %s, want the older row at %s", start(), older)
	}
	o.claimed(mail, []time.Time{start()}, now)
	if start().Equal(older) {
		t.Error("the next claim did not move the start")
	}
}

// A search looks for the claimed rows of some receivers. Those of another one can be older.
func TestClaimedRowsOfANewReceiverAreFound(t *testing.T) {
	t.Parallel()
	o, mail := &operations{shared: &shared{starts: newClaimStarts()}}, []string{"mail"}
	o.oldestClaimed(mail)
	o.starts.claimedSince = math.MaxInt64 // a search begins
	o.starts.searched(time.Now(), nil, []int64{100})
	if from := o.oldestClaimed(mail); from != 100 {
		t.Errorf("claimed rows are read from id %d, want 100", from)
	}
	o.starts.claimedSince = math.MaxInt64
	if from := o.oldestClaimed([]string{"mail", "stock"}); from != 0 {
		t.Errorf("claimed rows of a new receiver are read from id %d, want 0", from)
	}
	o.starts.searched(time.Now(), nil, []int64{100}) // it does not know the new receiver
	if from := o.oldestClaimed(mail); from != 0 {
		t.Errorf("after a search without the new receiver, rows are read from id %d, want 0", from)
	}
}

func TestSlowSearchesAreRare(t *testing.T) {
	t.Parallel()
	starts := newClaimStarts()
	for took, want := range map[time.Duration]time.Duration{0: searchInterval, time.Second: 50 * time.Second, time.Hour: time.Minute} {
		began := time.Now().Add(-took)
		starts.searched(began, nil, nil)
		if interval := starts.nextSearch.Sub(began); interval < want || interval > want+patience {
			t.Errorf("after a search of %s the next one begins %s later, want %s", took, interval, want)
		}
	}
}

// Claims of the caller's transaction see all of its rows.
func TestClaimsInTheCallersTransactionReadEverything(t *testing.T) {
	t.Parallel()
	b := setup(t, 3)
	b.fire(1)
	b.claim(10, "mail")
	if err := pgx.BeginFunc(t.Context(), b.pool, func(tx pgx.Tx) error {
		if _, err := b.store.Fire(t.Context(), tx, waybill.Envelope{Event: orderPlaced{1}}); err != nil {
			return err
		}
		run(t, tx, "UPDATE waybill.delivery SET available_at = available_at - interval '1 hour' WHERE status = 'pending'")
		if n := len(claimIn(t, b.store.WithTx(tx), 10, "mail")); n != 1 {
			t.Errorf("claimed %d rows, want 1", n)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
}

// A relay reads the rows in flight each second. While a snapshot is open, the index entries of
// settled rows stay, and these reads must not go through them each time.
func TestReadsOfClaimedRowsBesideAnOldSnapshot(t *testing.T) {
	t.Parallel()
	const settled, reads = 5_000, 100
	b := setup(t, 3)
	snapshot, err := b.pool.BeginTx(t.Context(), pgx.TxOptions{IsoLevel: pgx.RepeatableRead})
	if err != nil {
		t.Fatal(err)
	}
	defer snapshot.Rollback(context.Background())
	count(t, snapshot, "SELECT count(*) FROM waybill.delivery")
	b.fire(1)
	run(t, b.pool, `
INSERT INTO waybill.delivery (event_id, receiver, target_digest, status, max_attempts, available_at, due_at)
SELECT 1, 'mail', int4send(i), 'claimed', 1, now(), now() FROM generate_series(1, $1) AS i`, settled)
	run(t, b.pool, "DELETE FROM waybill.delivery")
	b.fire(2)

	pool := newPool(t, b.pool.Config().ConnString(), 2)
	s := b.open(pool)
	b.until("a search has found the oldest claimed row", func() bool {
		claimIn(t, s, 1, "mail")
		return s.operations.oldestClaimed([]string{"mail"}) > settled
	})
	for range reads {
		_, err := s.Lane(t.Context(), "mail")
		_, claimErr := s.Claim(t.Context(), store.ClaimRequest{Relay: "relay", Receivers: []string{"mail"}, Limit: 1, Expired: true})
		if err := errors.Join(err, claimErr); err != nil {
			t.Fatal(err)
		}
	}
	pool.Close() // reports its counters
	run(t, b.pool, flushCountersSQL)
	if read := count(t, b.pool, "SELECT idx_tup_read FROM pg_stat_user_indexes WHERE indexrelname = 'delivery_claimed'"); read > reads*settled {
		t.Errorf("%d index entries were read %d times: %d in all", settled, 2*reads, read)
	}
}

func TestFewSearchesReadAllClaimedRows(t *testing.T) {
	t.Parallel()
	b := setup(t, 3)
	b.fire(3)
	o, starts := b.store.operations, b.store.operations.starts
	var ids []int64
	for _, id := range []string{"min(id)", "max(id)"} {
		ids = append(ids, int64(count(t, b.pool, "SELECT "+id+" FROM waybill.delivery WHERE receiver = 'mail'")))
	}
	o.oldestClaimed([]string{"mail"})
	afterClaimOf := func(id int64, sinceAll time.Duration) int64 { // by another process
		run(t, b.pool, "UPDATE waybill.delivery SET status = 'claimed' WHERE id = $1", id)
		starts.nextSearch, starts.allClaimedAt = time.Time{}, time.Now().Add(-sinceAll)
		o.searchOlder(starts.beginSearch(false))
		return o.oldestClaimed([]string{"mail"})
	}
	got := []int64{afterClaimOf(ids[1], 0), afterClaimOf(ids[0], -time.Hour), afterClaimOf(ids[0], allClaimedEvery)}
	if want := []int64{ids[1], ids[1], ids[0]}; !slices.Equal(got, want) {
		t.Errorf("three searches found the ids %v, want %v", got, want)
	}
}
