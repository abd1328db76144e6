package web

import (
	"context"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill/store"
)

// counting counts the statement with which each operation begins.
type counting struct {
	store.Store
	reads atomic.Int64
}

func (c *counting) Now(ctx context.Context) (time.Time, error) {
	c.reads.Add(1)
	return c.Store.Now(ctx)
}

// serve replaces the dashboard by one of another store.
func (b *testBundle) serve(st store.Store) {
	b.t.Helper()
	b.config.Store = st
	handler, err := New(b.config)
	if err != nil {
		b.t.Fatal(err)
	}
	b.handler = http.StripPrefix("/waybill", handler)
}

func TestWatchersShareTheirReads(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.fire(1, order)
		watch := func(page string, browsers int) int64 {
			st := &counting{Store: b.store}
			b.serve(st)
			ctx, leave := context.WithTimeout(b.t.Context(), 2*liveEvery-time.Millisecond)
			defer leave()
			var all sync.WaitGroup
			for i := range browsers {
				user := []string{"ada", "rita"}[i%2]
				all.Go(func() { b.send(user, httptest.NewRequestWithContext(ctx, "GET", "/waybill/live", nil)) })
				all.Go(func() {
					for time.Sleep(time.Duration(i+1) * 9 * time.Millisecond); ctx.Err() == nil; time.Sleep(liveEvery) {
						if got := b.get(user, page); got.status != 200 {
							t.Errorf("%s: %+v", page, got)
						}
					}
				})
			}
			all.Wait()
			return st.reads.Load()
		}
		for _, page := range []string{"", "api/", "deliveries", "errors", "delivery/1", "event/1", "sizing", "receivers"} {
			if one, many := watch(page, 1), watch(page, 200); one == 0 || many > 2*one {
				t.Errorf("/%s: 200 browsers cause %d reads, and one causes %d", page, many, one)
			}
		}
	})
}

func TestPagesAreNoOlderThanTheOverview(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.shows(b.get("rita", "deliveries"), 200, "Nothing matches")
		b.fire(1, order)
		b.shows(b.get("rita", "api/"), 200, `"owed":2`)
		b.shows(b.get("rita", "deliveries"), 200, "crm.notify")
		for _, user := range []string{"rita", "oscar"} {
			b.shows(b.get(user, "deliveries?q=id=7"), 403, user+" may not")
		}
	})
}

func TestAClientThatLeavesFailsNoOther(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var s shared
		ctx, leave := context.WithCancel(t.Context())
		go s.get(ctx, question{}, func() (any, error) { <-ctx.Done(); return nil, ctx.Err() })
		synctest.Wait()
		time.AfterFunc(time.Second, leave)
		if got, err := s.get(t.Context(), question{}, func() (any, error) { return "page", nil }); got != "page" || err != nil {
			t.Errorf("the second client gets %v, %v", got, err)
		}
	})
}
