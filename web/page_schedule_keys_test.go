package web

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/schedule"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/store"
)

type statementDue struct{ Customer string }

// declareStatements declares a schedule that fails for the keys that begin with "broken", and sets keys that have been
// due for a while.
func (b *testBundle) declareStatements(keys ...string) {
	b.t.Helper()
	reg := b.store.Info().Registry
	waybill.Declare[statementDue](reg, "statement.due")
	byCustomer := &waybill.Flow{Key: waybill.KeyOf(func(e statementDue) string { return e.Customer }), Ordered: true}
	waybill.On(reg, "statement.mail", func(context.Context, statementDue) error { return nil }, waybill.Options{Flow: byCustomer})
	waybill.EveryKey(reg, "statements", func(key string, _ time.Time) (statementDue, error) {
		if strings.HasPrefix(key, "broken") {
			return statementDue{}, errors.New("read the settings of the customer: no plan for SECRET")
		}
		return statementDue{key}, nil
	})
	for _, key := range keys {
		change := schedule.KeyChange{Schedule: "statements", Key: key, Spec: "@daily", Now: time.Now().Add(-25 * time.Hour)}
		if err := b.store.Transaction(b.t.Context(), "", func(ctx context.Context, tx any, _ store.Store) error {
			return schedule.SetKey(ctx, b.store, port.TxOf(tx), change)
		}); err != nil {
			b.t.Fatal(err)
		}
	}
}

func TestTheListOfKeys(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		keys := []string{"007", "-x", "a/b?c&d=e #+%", "<b>", hostile}
		for i := range pageSize + 1 {
			keys = append(keys, fmt.Sprintf("broken/%02d?&+ #", i))
		}
		b.declareStatements(keys...)
		const all = "schedule_keys?schedule=statements"
		b.shows(b.get("rita", b.link(b.get("rita", "schedules"), all+"&only=overdue")), 200, "007 @daily overdue", "More keys")
		b.work()
		time.Sleep(40 * time.Second)

		schedules := b.get("oscar", "schedules")
		b.lacks(schedules, "Run now")
		b.shows(b.get("rita", "api/schedules"), 200, `"last":"2000-01-01T00:00:00Z"`)
		b.shows(b.get("rita", all+"&only=overdue"), 200, "No overdue keys")
		failing := b.get("rita", b.link(schedules, all+"&only=failing"))
		b.shows(failing, 200, "broken/00", "broken/49")
		b.lacks(failing, "007")
		last := b.get("rita", b.link(failing, all+"&only=failing&after="))
		b.shows(last, 200, "broken/50?&+ # @daily failing")
		b.lacks(last, "broken/49")
		b.lacks(last, "More keys")

		var found int
		for _, link := range b.get("rita", all).links(t, &url.URL{Path: "/"}) {
			if link.Query().Has("q") && !strings.Contains(link.RawQuery, "broken") {
				b.shows(b.get("rita", strings.TrimPrefix(link.String(), "/")), 200, "All 1 ", "statement.mail")
				found++
			}
		}
		if found != 5 {
			t.Errorf("%d keys lead to their last run, want 5", found)
		}

		b.shows(b.get("rita", "api/"+all), 200, `"key":"007"`, `"next":"broken/44?`)
		b.shows(b.get("rita", "api/schedule_keys"), 400, "name a schedule")
		b.shows(b.get("rita", "api/schedule_keys?schedule=other"), 404, "use one of statements")
		b.shows(b.get("rita", "api/"+all+"&only=late"), 400, "failing or overdue")
		for user := range users {
			for _, page := range []string{all, all + "&only=failing", "api/" + all} {
				body := b.get(user, page).body
				if strings.Contains(body, hostile) || strings.Contains(body, "SECRET") != users[user].Payloads {
					t.Errorf("%s sees on page %q:\n%s", user, page, body)
				}
			}
		}
	})
}
