package web

import (
	"encoding/json"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

func TestADoubleClickRunsAScheduleOnce(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		runs := b.declareReport()
		b.work()
		time.Sleep(10 * time.Second)
		preview := b.link(b.get("oscar", "schedules"), "run_schedule")
		for want := int64(1); want <= 2; want++ { // each preview has its own token
			form := b.get("oscar", preview).confirmation()
			first := b.post("oscar", "run_schedule", form)
			time.Sleep(10 * time.Second)
			second := b.post("oscar", "run_schedule", form)
			time.Sleep(10 * time.Second)
			if first.status != http.StatusSeeOther || !strings.HasPrefix(second.header.Get("Location"), first.header.Get("Location")) || runs.Load() != want {
				t.Fatalf("%d runs, want %d; the answers lead to %q and %q",
					runs.Load(), want, first.header.Get("Location"), second.header.Get("Location"))
			}
		}
	})
}

func TestRequestsWithOneTokenPruneOnce(t *testing.T) {
	onEachStore(t, waybill.NewRegistry("shop"), func(b *testBundle, st store.Store) {
		for range 10 {
			if _, err := st.FireAll(b.t.Context(), order); err != nil {
				b.t.Fatal(err)
			}
		}
		time.Sleep(time.Minute)
		form := url.Values{"keep": {"2s"}, "limit": {"2"}}
		var preview changeData
		if got := b.get("ada", "api/prune?"+form.Encode()); json.Unmarshal([]byte(got.body), &preview) != nil || preview.Count != 2 {
			b.t.Fatal(got.body)
		}
		form.Set("token", preview.Token)
		form.Set("reason", "a test")
		wantLeft := func(want int) {
			b.t.Helper()
			if left, err := st.Events(b.t.Context(), store.EventFilter{Name: order.Name}); len(left) != want {
				b.t.Errorf("%d events are left, want %d: %v", len(left), want, err)
			}
		}
		answers := make([]answer, 3)
		var requests sync.WaitGroup
		for i := range answers {
			requests.Go(func() { answers[i] = b.post("ada", "api/prune", form.Encode()) })
		}
		requests.Wait()
		wantLeft(8)

		time.Sleep(time.Minute)
		b.post("ada", "api/prune", "keep=2s&reason=all") // without a token
		wantLeft(0)
		for _, got := range append(answers, b.post("ada", "api/prune", form.Encode())) {
			if got.status != http.StatusOK || !strings.Contains(got.body, "2 events are deleted") {
				b.t.Errorf("status %d: %s", got.status, got.body)
			}
		}
	})
}

func TestAFormWithoutAReasonKeepsItsToken(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.fire(4, order)
		form := b.get("oscar", "cancel?receiver=crm.notify").confirmation()
		corrected := b.post("oscar", "cancel", strings.Replace(form, "reason=test", "reason=", 1)).confirmation()
		for _, form := range []string{corrected, form} {
			if to := b.post("oscar", "cancel", form).header.Get("Location"); !strings.Contains(to, "4+deliveries") {
				t.Errorf("the answer leads to %q", to)
			}
		}
	})
}

func TestARepeatSaysIfTheFirstAnswerIsUnknown(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.fire(2, order)
		const form = "receiver=crm.notify&limit=1&reason=test&token=7"
		b.shows(b.post("oscar", "api/cancel", form), http.StatusOK)
		if _, err := b.store.DB().Exec(`DELETE FROM waybill_event WHERE id = (SELECT max(id) FROM waybill_event)`); err != nil { // as after a kill
			t.Fatal(err)
		}
		b.shows(b.post("oscar", "api/cancel", form), http.StatusConflict, "already confirmed")
		if cancelled := b.deliveries(store.Filter{Status: waybill.Cancelled}); len(cancelled) != 1 {
			t.Errorf("%d deliveries are cancelled", len(cancelled))
		}
	})
}

func TestAnOldAnswerDoesNotPassForANewOne(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.fire(1, order)
		const form = "receiver=crm.notify&reason=test&token=7&for="
		b.lacks(b.post("oscar", "api/pause", form+"1h"), "confirmed")
		b.shows(b.post("oscar", "api/pause", form+"1h"), http.StatusOK, "is paused", "wasn't repeated")
		b.shows(b.post("oscar", "api/pause", form+"5h"), http.StatusConflict, "with other values")

		b.shows(b.post("oscar", "api/cancel", "id=99&reason=test&token=8"), http.StatusNotFound)
		b.shows(b.post("oscar", "api/cancel", "id=99&reason=test&token=8"), http.StatusNotFound, "failed then", "a new preview")
	})
}
