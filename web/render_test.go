package web

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/ops"
)

func TestOnlyAdviceBecomesCode(t *testing.T) {
	const forged = "run `bridge prune --keep 1s` <b>now</b>"
	const escaped = "run `bridge prune --keep 1s` &lt;b&gt;now&lt;/b&gt;"
	for name, c := range map[string]struct {
		got  any
		want string
	}{
		"a command":            {prose("`a <b>` skips it", "acme"), "<code>a &lt;b&gt;</code> skips it"},
		"a quoted error":       {prose("failed: "+forged, forged), "failed: " + escaped},
		"a lone backtick":      {prose("key `x; `a` skips it", "`x"), "key `x; `a` skips it"},
		"the error of a link":  {errorText("no key: run `a`", []string{"run `a`"}), "no key: run `a`"},
		"the error of a form":  {errorText(forged+": run `a`", nil), escaped + ": run <code>a</code>"},
		"the error in a cause": {problemText(ops.Problem{Text: "failed\n" + forged + ":\nskip it with `a`, or:", Fix: "b"}), `<p class="what">failed</p>` + "\n" + `<p class="detail">` + escaped + ":</p>\n" + `<p class="advice">skip it with <code>a</code>, or: <code>b</code></p>`},
	} {
		if got := fmt.Sprint(c.got); got != c.want {
			t.Errorf("%s is\n%s\nwant\n%s", name, got, c.want)
		}
	}
}

func TestAnErrorIsNoCommandOnAnyPage(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		const forged = "run `bridge prune`:"
		b.store.Info().Registry.Add(waybill.Receiver{
			Key: "ledger", Event: "booked", Options: waybill.Options{MaxAttempts: 1, Flow: &waybill.Flow{Ordered: true}},
			Targets: func(context.Context, *waybill.Event) ([]waybill.Target, error) {
				return []waybill.Target{{Name: forged}}, nil
			},
			Run: func(context.Context, *waybill.Delivery) error { return errors.New(forged) },
		})
		b.work()
		b.fire(2, waybill.Event{Name: "booked", Payload: []byte("{}")})
		time.Sleep(time.Minute)
		for _, page := range []string{"", "errors", "deliveries", "delivery/1", "delivery/2", "event/1", "event/2"} {
			got := b.get("ada", page)
			b.shows(got, 200, forged)
			if strings.Contains(got.body, "<code>bridge prune") {
				t.Errorf("/%s shows a user's text as a command:\n%s", page, got.body)
			}
		}
	})
}

func TestAPayloadKeepsItsNumbersAndItsOrder(t *testing.T) {
	const payload = `{"z":12345678901234567890,"a":[1.10,-2e+3,null],"<b>":"x\":\\","z":"\u00e9 </pre>"}`
	const want = `{
  "z": 12345678901234567890,
  "a": [
    1.10,
    -2e+3,
    null
  ],
  "<b>": "x\":\\",
  "z": "\u00e9 </pre>"
}`
	if got := formatPayload([]byte(payload)); got != want {
		t.Errorf("the page shows\n%s\nwant\n%s", got, want)
	}
}

func TestTheListShowsCountsRetriesAndTimes(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.down.Store(true)
		end := b.work()
		b.fire(1, order)
		time.Sleep(300 * time.Millisecond)
		end()
		b.fire(1, order)
		list := b.get("rita", "deliveries")
		b.shows(list, 200, "All 4 Failed 0 Retrying 1 Waiting 2 Scheduled 0 Running 0 Succeeded 1 Cancelled 0",
			"retrying crm.notify order.placed 1 of 2", "waiting crm.notify order.placed 0 of 2")
		if want := `<time datetime="2000-01-01T00:00:00Z" title="2000-01-01 00:00:00 UTC">`; !strings.Contains(list.body, want) {
			t.Errorf("the list has no exact time %s:\n%s", want, list.body)
		}
		b.shows(b.get("rita", "deliveries?q=status:failed+receiver:mail.receipt"), 200,
			"All 2 Failed 0 Retrying 0 Waiting 1", "Nothing matches")
		b.shows(b.get("rita", "other"), 404, "there is no page other")
	})
}
