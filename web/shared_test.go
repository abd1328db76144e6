package web

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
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

// listener counts how often a browser is notified of a change.
type listener struct {
	*httptest.ResponseRecorder
	notified atomic.Int64
}

func (l *listener) Write(text []byte) (int, error) {
	l.notified.Add(int64(strings.Count(string(text), "changed")))
	return len(text), nil
}

func listen(t *testing.T, l *live) (browser *listener, leave func()) {
	ctx, leave := context.WithCancel(t.Context())
	browser = &listener{ResponseRecorder: httptest.NewRecorder()}
	go l.ServeHTTP(browser, httptest.NewRequest("GET", "/live", nil).WithContext(ctx))
	return browser, leave
}

// Browsers share one look at the database. Each is notified once of a change.
func TestLive(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var looks atomic.Int64
		var status atomic.Value
		status.Store("OK")
		l := newLive(func(context.Context) string {
			looks.Add(1)
			return status.Load().(string)
		})
		first, leaveFirst := listen(t, l)
		time.Sleep(500 * time.Millisecond)
		second, leaveSecond := listen(t, l)
		time.Sleep(20 * time.Second)
		if n := looks.Load(); n < 10 || n > 11 {
			t.Errorf("two browsers caused %d looks at the database in 20 s, want one each 2 s", n)
		}
		for _, now := range []string{"1 problem", "2 problems", "2 problems"} {
			want := int64(1)
			if status.Swap(now) == now {
				want = 0
			}
			first.notified.Store(0)
			second.notified.Store(0)
			time.Sleep(2 * liveEvery)
			if a, b := first.notified.Load(), second.notified.Load(); a != want || b != want {
				t.Errorf("browsers were notified %d and %d times that the status is %s, want %d", a, b, now, want)
			}
		}
		leaveFirst()
		leaveSecond()
		synctest.Wait()
		before := looks.Load()
		time.Sleep(time.Minute)
		if n := looks.Load() - before; n > 0 {
			t.Errorf("%d looks at the database without a browser", n)
		}
	})
}

// A look that waits for the database must not delay the end of the program.
func TestLookEndsWithItsBrowser(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newLive(func(ctx context.Context) string {
			select {
			case <-ctx.Done():
			case <-time.After(timeout):
				t.Error("the look went on without its browser")
			}
			return "interrupted"
		})
		_, leave := listen(t, l)
		synctest.Wait()
		leave()
		time.Sleep(2 * timeout)
		if l.status != "" {
			t.Errorf("other browsers get the status %q", l.status)
		}
	})
}

func TestTooManyBrowsers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newLive(func(context.Context) string { return "OK" })
		for range liveClients {
			_, leave := listen(t, l)
			defer leave()
		}
		synctest.Wait()
		answer := httptest.NewRecorder()
		l.ServeHTTP(answer, httptest.NewRequest("GET", "/live", nil))
		if answer.Code != 503 {
			t.Errorf("status %d, want 503", answer.Code)
		}
	})
}
