package web

import (
	"context"
	"errors"
	"html"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/schedule"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/store"
)

// declareReport declares a schedule, and returns how often its receiver has run.
func (b *testBundle) declareReport() *atomic.Int64 {
	runs := new(atomic.Int64)
	reg := b.store.Info().Registry
	reg.Add(waybill.Receiver{Key: "report.mail", Event: "report.due", Run: func(context.Context, *waybill.Delivery) error {
		runs.Add(1)
		return nil
	}})
	waybill.Every(reg, "report", "@hourly", func(time.Time) waybill.Event {
		return waybill.Event{Name: "report.due", Payload: []byte("{}")}
	})
	return runs
}

// formerSchedule stores a schedule that no program declares, and returns its name.
func (b *testBundle) formerSchedule(name string) string {
	b.t.Helper()
	row := schedule.Row{Name: name, Current: schedule.Line{Spec: "@daily", Next: time.Now()}}
	if _, err := schedule.TableOf(b.store).Write(b.t.Context(), row); err != nil {
		b.t.Fatal(err)
	}
	return name
}

func (b *testBundle) postForm(user, path string, form url.Values) answer {
	r := httptest.NewRequest(http.MethodPost, "/waybill/"+path, strings.NewReader(form.Encode()))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	return b.send(user, r)
}

// pressFirst follows the first link of a page to an action, and sends the form there with a reason.
func (b *testBundle) pressFirst(page, action string) {
	b.t.Helper()
	link := regexp.MustCompile(`href="\./(` + action + `\?[^"]*)"`).FindStringSubmatch(b.get("oscar", page).body)
	if link == nil {
		b.t.Fatalf("the page %q has no link to %s", page, action)
	}
	form := url.Values{"reason": {"a test"}}
	question := b.get("oscar", html.UnescapeString(link[1])).body
	for _, input := range regexp.MustCompile(`type="hidden" name="([^"]*)" value="([^"]*)"`).FindAllStringSubmatch(question, -1) {
		form.Add(input[1], html.UnescapeString(input[2]))
	}
	if got := b.postForm("rita", action, form); got.status != http.StatusForbidden {
		b.t.Errorf("%s has the status %d for a reader", action, got.status)
	}
	if got := b.postForm("oscar", action, form); got.status != http.StatusSeeOther {
		b.t.Fatalf("%s has the status %d:\n%s", action, got.status, got.body)
	}
}

func TestScheduleButtons(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		runs := b.declareReport()
		after := func(wait time.Duration, want int64) {
			t.Helper()
			time.Sleep(wait)
			if got := runs.Load(); got != want {
				t.Fatalf("the receiver ran %d times, want %d", got, want)
			}
		}
		time.Sleep(59 * time.Minute)
		b.work()
		after(10*time.Second, 0)
		b.pressFirst("schedules", "run_schedule")
		after(10*time.Second, 1)
		b.pressFirst("schedules", "pause_schedule")
		after(time.Minute, 1)
		if page := b.get("rita", "schedules").body; !strings.Contains(page, "by oscar: a test") || strings.Contains(page, "_schedule?") {
			t.Errorf("a reader must see the pause, and no button:\n%s", page)
		}
		b.pressFirst("schedules", "resume_schedule")
		after(10*time.Second, 1)

		b.formerSchedule(hostile)
		time.Sleep(10 * time.Second)
		if page := b.get("rita", "schedules").body; strings.Contains(page, hostile) || !strings.Contains(page, "undeclared") {
			t.Errorf("the former schedule is missing, or is not shown as text:\n%s", page)
		}
		b.pressFirst("schedules", "remove_schedule")
		if got := b.get("rita", "api/schedules").body; strings.Count(got, `"name"`) != 1 || !strings.Contains(got, `"active"`) {
			t.Errorf("want one active schedule:\n%s", got)
		}
	})
}

func TestForgottenPauseOfAKeyHasItsButton(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		var runs atomic.Int64
		b.store.Info().Registry.Add(waybill.Receiver{
			Key: "hook", Event: "hook",
			Targets: func(context.Context, *waybill.Event) ([]waybill.Target, error) {
				return []waybill.Target{{Name: hostile}, {Name: "other"}}, nil
			},
			Run: func(context.Context, *waybill.Delivery) error { runs.Add(1); return nil },
		})
		form := url.Values{"receiver": {"hook"}, "target": {""}, "reason": {"a move"}}
		if got := b.postForm("oscar", "api/pause", form); got.status != http.StatusBadRequest {
			t.Fatalf("an empty key has the status %d, but must not pause the whole receiver", got.status)
		}
		form.Set("target", hostile)
		if got := b.postForm("oscar", "api/pause", form); got.status != http.StatusOK {
			t.Fatal(got.body)
		}
		time.Sleep(25 * time.Hour)
		b.fire(2, waybill.Event{Name: "hook", Payload: []byte("{}")})
		b.work()
		time.Sleep(10 * time.Second)
		before := runs.Load()
		b.pressFirst("", "resume")
		time.Sleep(10 * time.Second)
		if after := runs.Load(); before != 2 || after != 4 {
			t.Errorf("%d runs before the resume and %d after it, want 2 and 4", before, after)
		}
	})
}

// The relay that has fired is gone, and the dashboard's own program doesn't declare the schedule.
func TestAScheduleLeadsToItsRuns(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.declareReport()
		b.fire(1, order)
		time.Sleep(59 * time.Minute)
		end := b.work()
		time.Sleep(15 * time.Second)
		b.lacks(b.get("rita", "schedules"), "Show runs")
		time.Sleep(time.Minute)
		b.shows(b.get("rita", "schedules"), 200, "report.due Show runs")
		end()
		b.work()
		time.Sleep(15 * time.Second)
		b.serve(withoutDeclarations{b.store})
		runs := b.get("rita", b.link(b.get("rita", "schedules"), "deliveries?q="))
		b.shows(runs, 200, "All 1 ", "succeeded report.mail report.due")
	})
}

func TestTheKeysOfASchedule(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		waybill.EveryKey(b.store.Info().Registry, "scan", func(key string, _ time.Time) (waybill.Event, error) {
			if key == hostile {
				return waybill.Event{}, errors.New("no plan for SECRET")
			}
			return order, nil
		})
		for _, key := range []string{"acme", hostile} {
			if err := b.store.Transaction(b.t.Context(), "", func(ctx context.Context, tx any, _ store.Store) error {
				return schedule.SetKey(ctx, b.store, port.TxOf(tx), schedule.KeyChange{Schedule: "scan", Key: key, Spec: "* * * * *"})
			}); err != nil {
				b.t.Fatal(err)
			}
		}
		time.Sleep(59 * time.Second)
		b.work()
		time.Sleep(40 * time.Second)
		list := b.get("oscar", "schedules")
		b.shows(list, 200, "scan 2 keys", "Failing for 1 key", "Look up")
		b.lacks(list, "Run now: scan")
		one := b.link(list, "schedules?key=")
		b.shows(b.get("oscar", one), 200, "Times of", "* * * * *", "overdue by")
		b.shows(b.get("rita", "schedules?key=nobody"), 200, "No schedule has the key nobody")
		b.shows(b.get("rita", "api/schedules?key=acme"), 200, `"key_times"`, `"last":"2000-01-01T00:01:00Z"`)
		b.shows(b.get("rita", "api/schedules?key=%00"), 400, "NUL")
		for user := range users {
			for _, page := range []string{"", "schedules", one, "api/" + one, "api/"} {
				body := b.get(user, page).body
				if strings.Contains(body, hostile) || strings.Contains(body, "SECRET") != users[user].Payloads {
					b.t.Errorf("%s sees on page %q:\n%s", user, page, body)
				}
			}
		}
	})
}
