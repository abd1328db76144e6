package web

import (
	"context"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill/internal/test/soak"
	"github.com/waybill-go/waybill/store"
)

// counting counts the statement with which each operation begins, and those of the tabs.
type counting struct {
	store.Store
	reads atomic.Int64
}

func (c *counting) Now(ctx context.Context) (time.Time, error) {
	c.reads.Add(1)
	return c.Store.Now(ctx)
}

// History is in the reads that only the overview and the page of a receiver add.
func (c *counting) History(ctx context.Context, filter store.HistoryFilter) ([]store.Attempt, error) {
	c.reads.Add(1)
	return c.Store.History(ctx, filter)
}

// Processes is in the search for the key of a receiver.
func (c *counting) Processes(ctx context.Context) ([]store.Process, error) {
	c.reads.Add(1)
	return c.Store.Processes(ctx)
}

func (c *counting) Matching(ctx context.Context, request store.CountRequest) (int, error) {
	c.reads.Add(1)
	return c.Store.Matching(ctx, request)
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
		for _, page := range []string{
			"", "api/", "deliveries", "deliveries?q=globex", "errors", "delivery/1", "event/1",
			"incoming", "limits", "sizing", "sizing/crm", "receivers", "schedules",
			"?range=week", "receiver?name=crm.notify&range=day", "errors?receiver=crm.notify",
		} {
			// One of the two users may see payloads, so they share no page.
			if few, many := watch(page, 2), watch(page, soak.Size(20, 200)); few == 0 || many > few {
				t.Errorf("/%s: many browsers cause %d reads, and one of each user causes %d", page, many, few)
			}
		}
	})
}

func TestPagesAreNoOlderThanTheOverview(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.shows(b.get("rita", "deliveries"), 200, "No deliveries yet")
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

func TestASlowReadIsFollowedByARest(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		took, kept time.Duration
		err        error
	}{
		{took: 50 * time.Millisecond, kept: 2 * time.Second},
		{took: time.Second, kept: 20 * time.Second},
		{took: 10 * time.Second, kept: time.Minute},
		{took: 10 * time.Second, kept: 2 * time.Second, err: context.DeadlineExceeded},
	} {
		synctest.Test(t, func(t *testing.T) {
			var s shared
			reads := func() (isRead bool) {
				s.get(t.Context(), question{}, func() (any, error) { isRead = true; time.Sleep(c.took); return "page", c.err })
				return isRead
			}
			reads()
			if time.Sleep(c.kept - time.Millisecond); reads() {
				t.Errorf("%+v: it reads again too early", c)
			}
			if time.Sleep(time.Millisecond); !reads() {
				t.Errorf("%+v: it keeps the answer for too long", c)
			}
			if s.forget(); !reads() {
				t.Errorf("%+v: it keeps the answer after an action", c)
			}
		})
	}
}
