//go:build system || soak

package schedule_test

import (
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/stores"
)

// The transaction holds an ordered key, and then waits for the page that needs that key. This needs the wall clock,
// because PostgreSQL's lock_timeout is off in simulated time.
func TestFireBeforeSetDoesNotDeadlock(t *testing.T) {
	t.Parallel()
	stores.EachOnWallClock(t, func(t *testing.T, db *stores.Database) {
		if db.Name == "sqlite" {
			t.Skip("only one transaction writes at a time")
		}
		b := setup(t, db)
		b.options.Flow = &waybill.Flow{Ordered: true, Key: waybill.KeyOf(func(due reportDue) string { return due.Customer })}
		pageBegins := make(chan struct{})
		begin := sync.OnceFunc(func() { close(pageBegins) })
		b.event = func(customer string, at time.Time) (any, error) {
			begin()
			return report(customer, at)
		}
		b.app = db.Open(b.registry())
		b.at("01-01 05:00:00")
		b.set(atSix, "acme", "other")
		tx := b.begin()
		_, err := b.app.Fire(b.Context(), waybill.FromSQL(tx), reportDue{Customer: "acme"})
		b.must(err)
		b.at("01-01 06:00:00")
		b.start()
		<-pageBegins
		b.must(b.setIn(tx, "acme", atNine))
		poll.Until(t, "the other key to fire", func() bool { return db.Count("history") == 1 })
		b.must(tx.Commit())
		poll.Until(t, "all reports", func() bool { return db.Count("history") == 3 })
		b.after(0, "other 01T06:00", "acme 01T00:00", "acme 01T06:00")
	}, testDatabase)
}

// The writers never stop, so the keys only fire if the relay joins the queue for their ordered keys.
func TestKeysInConstantUse(t *testing.T) {
	t.Parallel()
	b := setup(t, stores.Postgres(t, stores.Options{Shared: true, Conns: 20}))
	b.orderByCompany()
	b.at("01-01 05:00:00")
	keys := []string{"acme/ann", "acme/bob", "globex/cid"} // the stuck key is the first to be waited for
	b.set(atSix, append([]string{"a stuck one/dan"}, keys...)...)
	_, err := b.app.Fire(b.Context(), waybill.FromSQL(b.begin()), reportDue{Customer: "a stuck one/app"})
	b.must(err)
	b.keepInUse("acme/app")
	b.keepInUse("globex/app")
	poll.Until(t, "the writers", func() bool { return b.db.Count("event") > 1 })
	b.at("01-01 06:00:00")
	b.start()
	for _, key := range keys {
		poll.Until(t, key+" to fire", func() bool { return !b.get(key).Last.IsZero() })
	}
	b.log.Want(t, 0, "schedule failed")
}
