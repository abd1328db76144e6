package postgres

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// witness is a connection that receives the notifications of all lanes.
type witness struct{ conn *pgx.Conn }

func newWitness(t *testing.T, pool *pgxpool.Pool) witness {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), pool.Config().ConnString())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close(context.Background()) })
	run(t, conn, "LISTEN waybill_due")
	return witness{conn}
}

// expect compares the lanes that were notified since the last call. A notification of its
// own is behind all that were sent before.
func (w witness) expect(t *testing.T, when string, want ...string) {
	t.Helper()
	run(t, w.conn, "NOTIFY waybill_due, 'end'")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var lanes []string
	for {
		notification, err := w.conn.WaitForNotification(ctx)
		if err != nil {
			t.Fatal(err)
		}
		if notification.Payload == "end" {
			break
		}
		lanes = append(lanes, notification.Payload)
	}
	if slices.Sort(lanes); !slices.Equal(lanes, want) {
		t.Errorf("%s: notified lanes %q, want %q", when, lanes, want)
	}
}

func TestFireNotifiesWithItsCommit(t *testing.T) {
	t.Parallel()
	inEachTx(t, func(t *testing.T, b *testBundle, begin func() callersTx) {
		w := newWitness(t, b.pool)
		for _, c := range []struct {
			name string
			end  func(callersTx) error
			want []string
		}{
			{"a rollback", func(tx callersTx) error { return tx.rollback() }, nil},
			{"a commit", func(tx callersTx) error { return tx.commit() }, []string{"default", "mail"}},
		} {
			tx := begin()
			for range 2 {
				if _, err := b.store.Fire(t.Context(), tx.Tx, orderPlaced{1}); err != nil {
					t.Fatal(err)
				}
			}
			w.expect(t, "before "+c.name)
			if err := c.end(tx); err != nil {
				t.Fatal(err)
			}
			w.expect(t, "after "+c.name, c.want...)
		}
	})
}

func TestWhatNotifies(t *testing.T) {
	t.Parallel()
	b := setup(t, 3)
	w := newWitness(t, b.pool)
	ctx := t.Context()
	fire := func(s *Store, events ...any) {
		t.Helper()
		if _, err := s.FireAll(ctx, events...); err != nil {
			t.Fatal(err)
		}
	}
	fire(b.store, waybill.Event{Name: "unknown", Payload: []byte("1")})
	w.expect(t, "an event without receivers")
	fire(b.open(b.pool, Options{PollOnly: true}), orderPlaced{1})
	w.expect(t, "a store that sends none")
	reg := waybill.NewRegistry()
	waybill.Declare[orderPlaced](reg, "order.placed")
	waybill.On(reg, "later", func(context.Context, orderPlaced) error { return nil }, waybill.Options{Delay: time.Hour})
	later, err := newStore(b.pool, reg)
	if err != nil {
		t.Fatal(err)
	}
	fire(later, orderPlaced{1})
	w.expect(t, "an event for later")
	if _, err := b.store.Retry(ctx, store.Filter{Receiver: "mail"}); err != nil {
		t.Fatal(err)
	}
	w.expect(t, "a retry for one receiver", "mail")
	_, err = b.store.Resume(ctx, "mail", "")
	if _, retryErr := b.store.Retry(ctx, store.Filter{}); errors.Join(err, retryErr) != nil {
		t.Fatal(err, retryErr)
	}
	w.expect(t, "a resume and a retry for all", "", "mail")
}

// A process sends 10 notifications at once for each lane, and then 20 per second.
func TestNotificationsAreLimited(t *testing.T) {
	t.Parallel()
	n, now := newNotices(0), time.Now()
	allowed := func(lane string, at time.Duration) (sent int) {
		for range 100 {
			if n.allow(lane, now.Add(at)) {
				sent++
			}
		}
		return sent
	}
	for _, c := range []struct {
		lane string
		at   time.Duration
		want int
	}{{"mail", 0, 10}, {"bulk", 0, 10}, {"mail", 49 * time.Millisecond, 0}, {"mail", 50 * time.Millisecond, 1}, {"mail", 250 * time.Millisecond, 4}, {"mail", time.Hour, 10}} {
		if sent := allowed(c.lane, c.at); sent != c.want {
			t.Errorf("lane %s sent %d notifications after %s, want %d", c.lane, sent, c.at, c.want)
		}
	}
}

func TestNotify(t *testing.T) {
	t.Parallel()
	b := setup(t, 3)
	w := newWitness(t, b.pool)
	for _, c := range []struct {
		name    string
		options Options
		want    int
	}{{"none", Options{PollOnly: true}, 0}, {"one an hour", Options{NotifyInterval: time.Hour}, 1}, {"all", Options{NotifyInterval: -1}, 30}} {
		s, err := newStore(b.pool, orders(), c.options)
		for i := 0; i < 30 && err == nil; i++ {
			err = s.Notify(t.Context(), "mail")
		}
		if err != nil {
			t.Fatal(err)
		}
		w.expect(t, c.name, slices.Repeat([]string{"mail"}, c.want)...)
	}
}
