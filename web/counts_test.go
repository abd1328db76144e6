package web

import (
	"context"
	"errors"
	"fmt"
	"html"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/batch"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

var (
	anchor     = regexp.MustCompile(`(?s)<a\b[^>]*\bhref="([^"]*)"[^>]*>(.*?)</a>`)
	firstCount = regexp.MustCompile(`(?:^| )(\d[\d,]*)(?: |$)`)
)

// The bubble's clock stands still while the test reads the pages, so no count can change before its list is read.
func TestEachCountLeadsToTheRowsThatItCounted(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.stageEverything()
		compared := map[string]bool{} // the kinds of pages with a count above 0
		next := []string{"", "receivers", "batches", "schedules", "incoming", "errors", "limits", "subscriptions"}
		rows := map[string]int{}
		for i := 0; i < len(next); i++ {
			here := &url.URL{Path: "/"}
			here, _ = here.Parse(next[i])
			kind, _, _ := strings.Cut(here.Path[1:], "/")
			for _, found := range anchor.FindAllStringSubmatch(b.get("oscar", next[i]).body, -1) {
				link, _ := here.Parse(html.UnescapeString(found[1]))
				address, text := link.RequestURI()[1:], strings.TrimSpace(answer{body: found[2]}.text())
				isShown := link.Path == "/receiver" && !link.Query().Has("range") || strings.HasPrefix(address, "batch/")
				isList := slices.Contains([]string{"/deliveries", "/incoming", "/schedule_keys"}, link.Path)
				// The tabs of a list are counts too. Those of another tab would be the same.
				if (isShown || isList && kind != "deliveries") && !slices.Contains(next, address) {
					next = append(next, address)
				}
				count := firstCount.FindStringSubmatch(text)
				switch {
				case count == nil:
				case isList:
					if _, known := rows[address]; !known {
						rows[address] = b.countRows(address)
					}
					if got := number(rows[address]); got != count[1] {
						t.Errorf("%q on /%s leads to %s rows at /%s", text, next[i], got, address)
					}
					compared[kind] = compared[kind] || count[1] != "0"
				case strings.Contains(text, " failed in batch "):
					b.shows(b.get("oscar", address), 200, " "+count[1]+" failed deliver")
				case strings.Contains(address, "cause="):
					b.shows(b.get("oscar", address), 200, " "+count[1]+" deliver")
				}
			}
		}
		for _, kind := range []string{"", "receivers", "receiver", "deliveries", "batches", "batch", "schedules", "subscriptions"} {
			if !compared[kind] {
				t.Errorf("no count on /%s was compared with its list", kind)
			}
		}

		// The same event has also been fired by hand, and by another schedule.
		if n := b.countRows(b.link(b.get("rita", "schedules"), "deliveries?q=schedule%3anightly")); n != 1 {
			t.Errorf("the schedule has fired once, but it shows %d runs", n)
		}
		b.shows(b.get("rita", "batch/1"), 200, "3 of 3 deliveries have finished",
			"2 of these deliveries are no longer listed, usually because of a prune", "Show 1 delivery")
		b.shows(b.get("rita", "batch/2"), 200, "2 of 2 deliveries have finished, 2 failed",
			"Its deliveries have changed since the batch ended. It now has 0 unfinished, 1 succeeded, 1 failed and 0 cancelled")
		b.shows(b.get("rita", "batch/3"), 200, "3 of 3 deliveries have finished 3 nested batches were cancelled", "Show 3 deliveries")
		b.lacks(b.get("rita", "batch/3"), "no longer listed", "have changed")
	})
}

// countRows counts the rows on all pages of a list.
func (b *testBundle) countRows(address string) (n int) {
	page := b.get("rita", address)
	b.shows(page, 200)
	n = strings.Count(page.body, `<th scope="row"`)
	if _, more, found := strings.Cut(page.body, `<p class="more">`); found {
		n += b.countRows(strings.TrimPrefix(html.UnescapeString(anchor.FindStringSubmatch(more)[1]), "./"))
	}
	return n
}

// stageEverything leaves deliveries in each state, batches that have ended in each way, and rows that wait for a relay.
func (b *testBundle) stageEverything() {
	reg, ctx := b.store.Info().Registry, b.t.Context()
	must := func(_ any, err error) {
		b.t.Helper()
		if err != nil {
			b.t.Fatal(err)
		}
	}
	event := func(name string) waybill.Event { return waybill.Event{Name: name, Payload: []byte("{}")} }
	on := func(name string, options waybill.Options, run func(context.Context, *waybill.Delivery) error) {
		reg.Add(waybill.Receiver{Key: name, Event: name, Options: options, Run: run})
	}
	start := func(ctx context.Context, options batch.Options, members ...any) error {
		return b.store.Transaction(ctx, "", func(ctx context.Context, tx any, in store.Store) error {
			ids, err := in.FireAll(ctx, members...)
			if err == nil {
				_, err = batch.Start(ctx, in, port.TxOf(tx), event("good"), ids, options)
			}
			return err
		})
	}
	succeed := func(context.Context, *waybill.Delivery) error { return nil }
	later := waybill.Envelope{Event: event("good"), DueAt: time.Now().Add(24 * time.Hour)}
	on("good", waybill.Options{}, succeed)
	on("report", waybill.Options{}, succeed)
	on("bad", waybill.Options{MaxAttempts: 1}, func(_ context.Context, d *waybill.Delivery) error {
		if !b.down.Load() {
			return nil
		}
		return fmt.Errorf("row %d is invalid", d.ID)
	})
	on("flaky", waybill.Options{}, func(context.Context, *waybill.Delivery) error { return errors.New("try again") })
	on("folder", waybill.Options{}, func(ctx context.Context, _ *waybill.Delivery) error {
		return start(ctx, batch.Options{Nested: true}, later, event("bad"))
	})
	on("slow", waybill.Options{Lane: "slow"}, func(_ context.Context, d *waybill.Delivery) error {
		if d.Attempt == 1 && d.ID%2 == 0 { // so that some retries wait in the queue
			return errors.New("try again")
		}
		time.Sleep(25 * time.Second)
		return nil
	})
	addOrdered(reg, "acme")
	changed := b.addSync(waybill.Flow{Ordered: true})
	b.declareStatements("acme", "broken-a", "broken-b")
	waybill.Every(reg, "nightly", "1 0 * * *", func(time.Time) waybill.Event { return event("report") })
	waybill.Every(reg, "often", "* * * * *", func(time.Time) waybill.Event { return event("report") })
	b.enqueueTasks()
	b.refuseCards()
	reg.Add(waybill.Receiver{Key: "audit", Event: "order.*", Options: waybill.Options{Subscribe: true}, Run: succeed})
	reg.Add(waybill.Receiver{Key: "reminder", Event: order.Name, Options: waybill.Options{Delay: time.Hour}, Run: succeed})
	pruned := batch.Options{Name: "pruned", Receivers: batch.Only("good", "mail.receipt")}
	must(nil, start(ctx, pruned, event("good"), event("good"), order)) // the order stays for its reminder
	b.work()
	time.Sleep(20 * time.Second)
	must(ops.Prune(ctx, b.store, time.Second, 0, ops.Action{By: "ada"}))

	must(nil, start(ctx, batch.Options{Name: "repaired"}, event("bad"), event("bad")))
	must(nil, start(ctx, batch.Options{Name: "cancelled"}, event("folder"), event("folder"), event("folder")))
	time.Sleep(10 * time.Second)
	must(ops.CancelBatch(ctx, b.store, 3, ops.Action{By: "oscar"}))
	b.down.Store(false)
	b.shows(b.post("oscar", "api/retry", "reason=r&id="+strconv.FormatInt(b.deliveries(store.Filter{Batch: 2})[0].ID, 10)), 200)
	time.Sleep(10 * time.Second)
	b.down.Store(true)
	must(nil, start(ctx, batch.Options{Name: "open"}, event("folder"), event("folder"), event("bad"), event("flaky"), later))
	time.Sleep(10 * time.Second)
	must(ops.CancelBatch(ctx, b.store, 8, ops.Action{By: "oscar"}))
	b.shows(b.post("oscar", "api/pause", "reason=r&receiver=sync&target=a%26b+c"), 200)
	b.fire(3, changed)
	b.fire(1, payment("false"))
	b.fire(2, payment("true"))
	b.fire(pageSize+3, event("bad"))
	b.fire(2, order)
	b.fire(2, event("report"))
	b.insert("card.added", "{}")
	time.Sleep(15 * time.Second)
	b.fire(pageSize, event("slow"))
	time.Sleep(20 * time.Second)

	task := waybill.Envelope{Event: event(stored.AsynqOutbox("bulk")), DueAt: later.DueAt}
	task.Headers = map[string]string{stored.AsynqHeader: `{"id":"task-c","type":"email:send"}`}
	must(b.store.FireAll(ctx, task))
	synctest.Wait() // relays and workers now sleep until the clock moves, and plain SQL doesn't wake them
	b.insert("good", "{}")
	must(b.store.DB().Exec(`UPDATE waybill_delivery SET receiver = ? WHERE id = (SELECT min(id) FROM waybill_delivery WHERE receiver = 'good')`,
		stored.PlaceholderReceiver("audit")))
}
