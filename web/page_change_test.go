package web

import (
	"context"
	"errors"
	"fmt"
	"html"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/sqlite"
)

var hiddenInput = regexp.MustCompile(`type="hidden" name="([^"]*)" value="([^"]*)"`)

// confirmation returns what a browser sends from the page of an action.
func (a answer) confirmation() string {
	_, form, _ := strings.Cut(a.body, `<form method="post"`)
	form, _, _ = strings.Cut(form, "</form>")
	values := url.Values{"reason": {"test"}}
	for _, input := range hiddenInput.FindAllStringSubmatch(form, -1) {
		values.Add(input[1], html.UnescapeString(input[2]))
	}
	return values.Encode()
}

func TestListQuestionAndActionHaveOneSet(t *testing.T) {
	reg := waybill.NewRegistry("shop")
	reg.Add(waybill.Receiver{Key: "crm", Event: "*", Options: waybill.Options{MaxAttempts: 1}, Run: func(_ context.Context, d *waybill.Delivery) error {
		if d.Event.Name == "waybill.action" {
			return nil
		}
		return errors.New(d.Event.Name)
	}})
	onEachStore(t, reg, func(b *testBundle, st store.Store) {
		total := 0
		fail := func(n int, text string) {
			for range n {
				if _, err := st.FireAll(b.t.Context(), waybill.Event{Name: text, Payload: []byte("{}")}); err != nil {
					b.t.Fatal(err)
				}
			}
			total += n
			poll.Until(b.t, "failed deliveries", func() bool {
				failed, _ := st.Matching(b.t.Context(), store.CountRequest{Filter: store.Filter{Status: waybill.Failed}})
				return failed == total
			})
		}
		fail(3, "timeout")
		fail(6, "timeout after 30s")
		button := ""
		for _, link := range b.get("oscar", "errors").links(b.t, &url.URL{Path: "/errors"}) {
			if link.Query().Get("cause") == "[hidden]" { // the last row has the rarer error
				button = link.String()[1:]
			}
		}
		fail(1, "timeout")
		for _, c := range []struct{ action, page, want string }{
			{"retry", button, "3 deliveries to crm are sent again"},
			{"retry", "retry?receiver=crm&dry_run=1&limit=", "11 deliveries to crm are sent again"},
			{"replay", "replay?all_receivers=1&event_name=timeout&reopen=1", "6 finished ones are sent again"},
			{"cancel", "cancel?q=status:failed", "13 deliveries are cancelled"},
		} {
			question := b.get("oscar", c.page)
			b.shows(question, 200, strings.ReplaceAll(c.want, " are ", " would be "))
			fail(1, "timeout")
			b.serve(st) // another process gets the confirmation
			b.shows(b.post("oscar", "api/"+c.action, question.confirmation()), 200, c.want, `"dry_run":false`)
			if c.action != "cancel" {
				fail(0, "")
			}
			if c.page != button {
				onlySet := regexp.MustCompile(`&token=\w+`).ReplaceAllString(question.confirmation(), "")
				b.shows(b.post("oscar", "api/"+c.action, onlySet), 200, `"count":0`, "others no longer match")
			}
		}
	})
}

func TestPruneDeletesWhatItAnnounced(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		unheard := waybill.Event{Name: "unheard", Payload: []byte("{}")}
		b.fire(3, unheard)
		time.Sleep(2 * time.Hour)
		b.fire(2, unheard)
		question := b.get("ada", "prune?older_than=1h&batch_size=1")
		b.shows(question, 200, "3 events would be deleted")
		time.Sleep(2 * time.Hour)
		b.shows(b.post("ada", "api/prune", question.confirmation()), 200, "3 events are deleted")
		if batches := len(b.records()); batches != 3 {
			t.Errorf("%d batches, want 3", batches)
		}
		b.shows(b.post("ada", "api/prune", "keep=1h&limit=1&reason=x"), 200, "1 event is deleted")
	})
}

func TestPruneNamesMinutesThatCanBeMonths(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.fire(3, waybill.Event{Name: "unheard", Payload: []byte("{}")})
		time.Sleep(time.Hour)
		if got := b.get("ada", "prune?keep=6min").body; strings.Contains(got, " 180d") {
			t.Errorf("6min is refused: %s", got)
		}
		b.shows(b.get("ada", "prune?keep=6m"), 400, "180d for months")
		b.shows(b.post("ada", "api/prune", "older_than=6m&reason=x"), 400, "180d for months")
	})
}

func TestPruneKeepsWhatTheStoreKeeps(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		const day = 24 * time.Hour
		b.config.Store = sqlitetest.Memory(b.t, waybill.NewRegistry("shop"), sqlite.Options{Keep: 90 * day})
		dashboard, err := New(b.config)
		if err == nil {
			_, err = b.config.Store.FireAll(b.t.Context(), waybill.Event{Name: "unheard", Payload: []byte("{}")})
		}
		if err != nil {
			b.t.Fatal(err)
		}
		b.handler = http.StripPrefix("/waybill", dashboard)
		time.Sleep(89 * day)
		b.shows(b.post("ada", "api/prune", "reason=x"), 200, "0 events are deleted")
		b.shows(b.get("ada", "api/prune?keep=30d"), 200, "1 event would be deleted")
		time.Sleep(2 * day)
		b.shows(b.post("ada", "api/prune", "reason=x"), 200, "1 event is deleted")
	})
}

func TestCancelTakesAFailedDeliveryByItsID(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		id := fmt.Sprint(b.incident().ID)
		b.shows(b.get("oscar", "cancel?receiver=crm.notify"), 200, "Nothing matches")
		b.shows(b.get("oscar", "cancel?q=status:pending&id="+id), 200, "Nothing matches")
		question := b.get("oscar", "cancel?id="+id)
		b.shows(question, 200, "1 delivery would be cancelled")
		b.shows(b.post("oscar", "api/cancel", question.confirmation()), 200, "1 delivery is cancelled")
		if left := b.deliveries(store.Filter{Status: waybill.Failed}); len(left) != 2 {
			t.Errorf("%d deliveries are still failed, want 2", len(left))
		}
	})
}

// A browser drops the first request of a double click, although that one has the token.
func TestAConfirmationGoesOnWhenItsClientHasGone(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.owe()
		gone, leave := context.WithCancel(b.t.Context())
		leave()
		const form = "receiver=crm.remind&q=status:pending&reason=flood&token=1"
		first := httptest.NewRequestWithContext(gone, http.MethodPost, "/waybill/api/cancel", strings.NewReader(form))
		first.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		b.send("oscar", first)
		b.shows(b.post("oscar", "api/cancel", form), 200, `"count":3`)
		b.shows(b.get("oscar", "actions"), 200, "Undo")
		b.shows(b.post("oscar", "api/retry", "receiver=crm.remind&q=status:cancelled&all=true&reason=back"), 200, `"count":3`)
		time.Sleep(time.Minute) // pages are shared for a moment
		if page := b.get("oscar", "actions"); strings.Contains(page.body, "retry?undo=") {
			b.t.Error("the log offers an undo that has nothing left to do")
		}
	})
}
