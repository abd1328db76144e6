package web

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// owe records 2 retrying, 3 scheduled and 4 waiting deliveries. No process runs afterwards.
func (b *testBundle) owe() {
	b.t.Helper()
	b.down.Store(true)
	end := b.work()
	b.fire(2, order)
	time.Sleep(100 * time.Millisecond)
	end()
	b.schedule(3)
	b.fire(2, order)
}

// schedule gives the receiver crm.remind deliveries that are due in an hour.
func (b *testBundle) schedule(n int) {
	b.store.Info().Registry.Add(waybill.Receiver{
		Key: "crm.remind", Event: "cart.left", Options: waybill.Options{Lane: "crm", Delay: time.Hour},
		Run: func(context.Context, *waybill.Delivery) error { return nil },
	})
	b.fire(n, waybill.Event{Name: "cart.left", Payload: []byte("{}")})
}

// listed returns a page of the API's list.
func (b *testBundle) listed(user, query string) (page deliveriesData) {
	b.t.Helper()
	got := b.get(user, "api/deliveries?"+query)
	if err := json.Unmarshal([]byte(got.body), &page); err != nil || got.status != 200 {
		b.t.Errorf("%s: status %d, %v: %s", query, got.status, err, got.body)
	}
	return page
}

func TestTabsCountAsTheStatusDoes(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.owe()
		report, err := ops.Status(b.t.Context(), b.store, nil)
		if err != nil {
			b.t.Fatal(err)
		}
		sum := totalsOf(report.Receivers...)
		tabs := "All 11 Failed 0 Retrying %d Waiting %d Scheduled %d Running 0 Succeeded 2 Cancelled 0"
		b.shows(b.get("rita", "deliveries"), 200, fmt.Sprintf(tabs, sum.Retrying, sum.Waiting, sum.Scheduled))
		b.shows(b.get("rita", "deliveries?q=status:retrying+receiver:crm.notify"), 200, "All 4 Failed 0 Retrying 2 Waiting 2 Scheduled 0")
		b.shows(b.get("rita", "deliveries?q=status:pending"), 200, "Cancelled 0 Pending 9")
		for word, want := range map[string]int{
			"retrying": 2, "scheduled": 3, "waiting": 4, "owed": 9, "unplanned": 0, "pending": 9, "RETRYING": 2,
		} {
			if got := b.listed("rita", "q=status:"+word).Deliveries; len(got) != want {
				b.t.Errorf("status:%s finds %d deliveries, want %d", word, len(got), want)
			}
		}
		if got := b.listed("rita", "q=scheduled").Deliveries; len(got) != 3 {
			b.t.Errorf("the word scheduled finds %d deliveries, want 3", len(got))
		}
		b.shows(b.get("rita", "api/deliveries?q=status:late"), 400, "retrying", "scheduled")
	})
}

func TestScheduledDeliveriesHavePages(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.fire(1, order)
		b.schedule(60)
		b.fire(1, order)
		first := b.listed("rita", "q=status:scheduled")
		second := b.listed("rita", fmt.Sprint("q=status:scheduled&before=", first.Next))
		if len(first.Deliveries) != 50 || len(second.Deliveries) != 10 || second.Next != 0 {
			b.t.Errorf("pages of %d and %d deliveries, want 50 and 10", len(first.Deliveries), len(second.Deliveries))
		}
	})
}

func TestActionsChangeOnlyTheirTab(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ action, word, text, after string }{
		{"cancel", "retrying", "2 deliveries", "Retrying 0 Waiting 4 Scheduled 3"},
		{"cancel", "scheduled", "3 deliveries", "Retrying 2 Waiting 4 Scheduled 0"},
		{"cancel", "waiting", "4 deliveries", "Retrying 2 Waiting 0 Scheduled 3"},
		{"cancel", "owed", "9 deliveries", "Retrying 0 Waiting 0 Scheduled 0"},
		{"retry", "retrying", "2 deliveries", "Retrying 2 Waiting 4 Scheduled 3"},
		{"retry", "owed", "2 deliveries", "Retrying 2 Waiting 4 Scheduled 3"},
		{"retry", "scheduled", "run before they are due", "Retrying 2 Waiting 7 Scheduled 0"},
	} {
		t.Run(c.action+" "+c.word, func(t *testing.T) {
			inBubble(t, func(b *testBundle) {
				b.owe()
				b.shows(b.post("oscar", "api/"+c.action, "reason=x&all=true&q=status:"+c.word), 200, c.text)
				b.shows(b.get("oscar", "deliveries"), 200, c.after)
			})
		})
	}
}

func TestListsHavePayloadsOnlyForUsersWithThePermission(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.fire(1, order)
		for range 2 { // users share pages
			b.shows(b.get("paul", "deliveries"), 200, secretPayload)
			b.lacks(b.get("oscar", "deliveries"), "4111-", "hidden")
		}
		b.shows(b.get("oscar", "api/deliveries?payload=1"), 403, "may not see payloads")
		b.lacks(b.get("paul", "api/deliveries"), "4111-")
		b.shows(b.get("paul", "api/deliveries?payload=1"), 200, `"payload_start":"{\"card\":\"4111-1111\"`)
		b.shows(b.get("paul", "api/deliveries?payload=1&q=crm.notify"), 200, "4111-")

		long, _ := json.Marshal(hostile + strings.Repeat("ä", 1000))
		b.fire(1, waybill.Event{Name: "order.placed", Payload: []byte(strings.NewReplacer(`\u003c`, "<", `\u003e`, ">").Replace(string(long)))})
		time.Sleep(liveEvery)
		page := b.get("paul", "deliveries")
		b.shows(page, 200, "<script>alert(1)</script>", "ää…")
		if strings.Contains(page.body, "<script>alert") {
			b.t.Error("a payload is not escaped")
		}
	})
}

func TestSearchAcceptsTheNamesThatPagesShow(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.fire(1, order)
		b.enqueueTasks()
		for _, search := range []string{"queue:bulk", "key:email:send", "queue:bulk status:waiting"} {
			if got := b.listed("rita", "q="+url.QueryEscape(search)).Deliveries; len(got) != 2 {
				b.t.Errorf("%s finds %d deliveries, want 2", search, len(got))
			}
		}
		b.shows(b.get("oscar", "api/cancel?q=queue:bulk"), 200, "2 tasks in queue bulk")
		b.shows(b.get("oscar", "api/cancel?q=queue:bulk+receiver:crm.notify"), 400, "exclude each other")
		b.shows(b.get("oscar", "api/cancel?q=queue:"), 400, "has no value")
		if got := b.get("rita", "deliveries?q=task-b").header.Get("Location"); !strings.HasSuffix(got, "delivery/4") {
			b.t.Errorf("the id of a task leads to %q", got)
		}
	})
}

func TestReceiversShowBacklogFailuresAndPauses(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.owe()
		b.shows(b.post("oscar", "api/pause", "lane=crm&reason=maintenance"), 200)
		b.shows(b.get("rita", "receivers"), 200, "Waiting Scheduled Running Retrying Failed", "crm.notify paused by oscar: maintenance crm 2 0 0 2 0", "crm 0 3 0 0 0")
		b.shows(b.get("rita", "api/receivers"), 200, `"waiting":2,"scheduled":0,"running":0,"retrying":2,"failed":0`, `"reason":"maintenance"`)

		// A dashboard without the declarations, while no process runs.
		b.serve(withoutDeclarations{b.store})
		b.shows(b.get("rita", "receivers"), 200, "crm.notify", "2 0 0 2 0")
	})
}

type withoutDeclarations struct{ store.Store }

func (s withoutDeclarations) Info() store.Info {
	info := s.Store.Info()
	info.Registry = waybill.NewRegistry("shop")
	return info
}

func TestAListOnlyOffersWhatItsRowsAllow(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.owe()
		for status, want := range map[string]string{
			"succeeded": "retry", "waiting": "cancel", "retrying": "retry cancel", "scheduled": "retry cancel",
		} {
			var offered []string
			for _, found := range regexp.MustCompile(`formaction="[./]*(\w+)"`).FindAllStringSubmatch(b.get("oscar", "deliveries?q=status:"+status).body, -1) {
				offered = append(offered, found[1])
			}
			if got := strings.Join(offered, " "); got != want {
				b.t.Errorf("the tab %s offers %q, want %q", status, got, want)
			}
		}
	})
}
