package web

import (
	"context"
	"errors"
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

// addSync adds a receiver whose deliveries all have the key "a&b c".
func (b *testBundle) addSync(flow waybill.Flow) (event waybill.Event) {
	b.store.Info().Registry.Add(waybill.Receiver{
		Key: "sync", Event: "changed", Options: waybill.Options{Flow: &flow},
		Targets: func(context.Context, *waybill.Event) ([]waybill.Target, error) {
			return []waybill.Target{{Name: "a&b c"}}, nil
		},
		Run: func(context.Context, *waybill.Delivery) error { return nil },
	})
	return waybill.Event{Name: "changed", Payload: []byte("{}")}
}

// confirmLink follows the link of a page to an action, confirms it, and returns the address of the next page.
func (b *testBundle) confirmLink(page, action string) string {
	b.t.Helper()
	for _, link := range b.get("oscar", page).links(b.t, &url.URL{Path: "/" + page}) {
		if link.Path == "/"+action {
			question := b.get("oscar", link.String()[1:])
			return b.post("oscar", action, question.confirmation()).header.Get("Location")
		}
	}
	b.t.Fatalf("%s has no link to %s", page, action)
	return ""
}

func TestPauseTheKeyOfADelivery(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.fire(1, b.addSync(waybill.Flow{Ordered: true}))
		if next := b.confirmLink("delivery/1", "pause"); !strings.HasPrefix(next, "./delivery/1?") {
			t.Errorf("the pause leads to %q, want the delivery", next)
		}
		b.work()
		time.Sleep(time.Minute)
		b.shows(b.get("oscar", "delivery/1"), 200, "Not delivered", "(by oscar at 00:00:00 UTC): test", "Resume key")
		b.shows(b.get("oscar", "limits"), 200, "(by oscar at 00:00:00 UTC): test", "Resume")
		b.confirmLink("delivery/1", "resume")
		time.Sleep(time.Minute)
		b.shows(b.get("oscar", "delivery/1"), 200, "Delivered to sync")
	})
}

func TestAReplacedDeliveryLinksToTheNewerOne(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.fire(2, b.addSync(waybill.Flow{Ordered: true, Latest: true}))
		b.work()
		time.Sleep(time.Minute)
		got := b.get("oscar", "delivery/1")
		if !strings.Contains(got.body, `href="../delivery/2"`) || strings.Contains(got.body, "Send again") {
			t.Errorf("the page has no link to delivery 2, or offers to send the old one:\n%s", got.body)
		}
	})
}

func TestTimelineFoldsSnoozesAndOutages(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		runs := 0
		b.store.Info().Registry.Add(waybill.Receiver{Key: "sync", Event: "changed", Run: func(context.Context, *waybill.Delivery) error {
			runs++
			return []error{waybill.Snooze(time.Second), waybill.Unavailable(errors.New("no route")), nil}[runs/6]
		}})
		b.fire(1, waybill.Event{Name: "changed", Payload: []byte("{}")})
		b.work()
		time.Sleep(90 * time.Second)
		b.shows(b.get("oscar", "delivery/1"), 200,
			"Snoozed", "(3 similar runs", "Destination unavailable", "(4 similar runs", "Attempt 1 succeeded")
		b.shows(b.get("ada", "errors"), 200, "no route")
	})
}

// The letters that stand for an answer in an error leave out its digits, so these three errors are equal.
func TestTimelineShowsAnAnswerThatOnlyDiffersInItsDigits(t *testing.T) {
	t.Parallel()
	var d ops.DeliveryDetails
	for _, code := range []string{"4001", "4001", "4002"} {
		d.History = append(d.History, store.Attempt{Error: "400 Bad Request (answer kqzt)", Answer: "error " + code})
	}
	if all := moments(d); !all[1].Same || all[2].Same {
		t.Errorf("only the second attempt is like the one before it, but the timeline has %+v", all)
	}
}

func TestADoubleClickOnRetryNowCausesOneAttempt(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		failed := b.incident()
		page := fmt.Sprint("delivery/", failed.ID)
		seen := regexp.MustCompile(`name="seen" value="([^"]+)"`).FindStringSubmatch(b.get("oscar", page).body)
		for range 2 {
			b.shows(b.post("oscar", page+"/attempt", "seen="+seen[1]), 303)
		}
		if history, err := b.store.History(b.t.Context(), store.HistoryFilter{Delivery: failed.ID}); len(history) != 3 || err != nil {
			b.t.Errorf("there are %d attempts, want 2 and the retry: %v", len(history), err)
		}
	})
}
