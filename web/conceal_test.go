package web

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/engine/record"
	"github.com/waybill-go/waybill/internal/feature/incoming"
	"github.com/waybill-go/waybill/internal/feature/killed"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/internal/text/visible"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/worker/httpreceiver"
	"github.com/waybill-go/waybill/worker/webhooks"
)

// onEachStore runs a test with a dashboard, a relay and a worker.
func onEachStore(t *testing.T, reg *waybill.Registry, test func(b *testBundle, st store.Store)) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		b, st := setup(t), db.Open(reg)
		b.serve(st)
		var running sync.WaitGroup
		t.Cleanup(running.Wait)
		running.Go(func() {
			if err := bridge.Run(t.Context(), st, local.New(), bridge.Options{Logger: slog.New(slog.DiscardHandler)}); err != nil {
				t.Error(err)
			}
		})
		test(b, st)
	}, stores.Options{Namespace: "shop"})
}

func TestReceiversTextsAreHidden(t *testing.T) {
	reg := waybill.NewRegistry("shop")
	for key, run := range map[string]func(d *waybill.Delivery) error{
		"decodes": func(d *waybill.Delivery) error {
			_, err := waybill.Decode[struct{ Card time.Time }](reg, d.Event)
			return fmt.Errorf("%w, in %s", err, d.Event.Payload)
		},
		"echoes": func(d *waybill.Delivery) error {
			return fmt.Errorf("refused %q and %v", d.Event.Payload, d.Event.Headers)
		},
		"defers": func(d *waybill.Delivery) error {
			return fmt.Errorf("busy with %s: %w", d.Event.Payload, waybill.Defer(time.Hour))
		},
		"answers": func(d *waybill.Delivery) error { d.Answer = "saved " + string(d.Event.Payload); return nil },
	} {
		reg.Add(waybill.Receiver{Key: key, Event: "e", Options: waybill.Options{MaxAttempts: 1}, Run: func(_ context.Context, d *waybill.Delivery) error { return run(d) }})
	}
	onEachStore(t, reg, func(b *testBundle, st store.Store) {
		t, ctx := b.t, b.t.Context()
		event := waybill.Event{Name: "e", Payload: []byte(`{"card":"SECRETcard"}`), Headers: map[string]string{"Authorization": "Bearer SECRETtoken"}}
		if _, err := st.FireAll(ctx, event); err != nil {
			t.Fatal(err)
		}
		poll.Until(t, "four attempts and a pause", func() bool {
			attempts, _ := st.History(ctx, store.HistoryFilter{})
			pauses, _ := st.Pauses(ctx)
			return len(attempts) == 4 && len(pauses) == 1
		})
		check := func(what string, ask func(user string) answer) {
			for _, user := range []string{"ada", "oscar", "ada"} {
				if got := ask(user); strings.Contains(got.body, "SECRET") != users[user].Payloads || (!users[user].Payloads && !strings.Contains(got.body, "[hidden]")) {
					t.Errorf("%s, for %s: %s", what, user, got.text())
				}
			}
		}
		for _, page := range []string{"", "deliveries", "errors", "event/1", "delivery/1", "delivery/2", "delivery/3", "delivery/4"} {
			check(page, func(user string) answer { return b.get(user, page) })
			check("api/"+page, func(user string) answer { return b.get(user, "api/"+page) })
		}
		b.shows(b.get("rita", ""), 200, "decode the payload of", "[hidden]: deferred for 1h0m0s")
		for _, link := range b.get("oscar", "errors").links(t, &url.URL{Path: "/errors"}) {
			if link.Path == "/retry" {
				b.shows(b.get("oscar", "api"+link.String()), 200, `"count":1`)
			}
		}
		b.shows(b.get("oscar", "api/deliveries?q=error:SECRET"), 200, `"deliveries":[]`)
		b.shows(b.get("oscar", "api/retry?q=error:SECRET"), 200, `"count":0`)
		b.shows(b.get("oscar", "api/retry?q=error:refused"), 200, `"count":0`)
		b.shows(b.get("oscar", "api/retry?q=error:time.ParseError"), 200, `"count":1`)
		b.shows(b.post("ada", "api/cancel", "reason=x&q=status:failed+error:SECRETtoken"), 200, `"count":1`)
		check("the recorded action", func(user string) answer { return b.get(user, "event/2") })
		b.shows(b.get("oscar", "api/event/2"), 200, `"by":"ada"`, `"reason":"x"`, `"error":"[hidden]"`)
		if got := b.get("oscar", "actions"); got.status != 200 || strings.Contains(got.body, "SECRET") {
			t.Errorf("the actions are %s", got.text())
		}
		b.shows(b.get("oscar", "api/deliveries?q=filter.error=SECRETtoken"), 403)
		failed, err := st.Deliveries(ctx, store.Filter{Status: waybill.Failed})
		if err != nil || len(failed) != 1 {
			t.Fatalf("failed: %v, %v", failed, err)
		}
		check("an attempt", func(user string) answer { return b.post(user, "api/delivery/"+path(failed[0].ID)+"/attempt", "") })
	})
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// Each receiver fails for two reasons, with three events that have different payloads.
func TestErrorsStayApartWithoutPayloads(t *testing.T) {
	reason := func(payload []byte) string {
		if bytes.Contains(payload, []byte("ann")) {
			return "unknown"
		}
		return "blocked"
	}
	refusing := &http.Client{Transport: roundTripper(func(r *http.Request) (*http.Response, error) {
		payload, _ := io.ReadAll(r.Body)
		body := fmt.Sprintf(`{"error":%q,"request":%s}`, reason(payload), payload)
		return &http.Response{StatusCode: http.StatusUnprocessableEntity, Body: io.NopCloser(strings.NewReader(body))}, nil
	})}
	post, err := httpreceiver.New(httpreceiver.Config{URL: "https://crm.example/in", Client: refusing})
	if err != nil {
		t.Fatal(err)
	}
	reg, once := waybill.NewRegistry("shop"), waybill.Options{MaxAttempts: 1}
	reg.Add(waybill.Receiver{Key: "url", Event: "e", Options: once, Run: post})
	reg.Add(waybill.Receiver{Key: "go", Event: "e", Options: once, Run: func(_ context.Context, d *waybill.Delivery) error {
		return &url.Error{Op: "Post", URL: "https://chat.example/TOKEN?key=TOKEN", Err: errors.New(reason(d.Event.Payload))}
	}})
	onEachStore(t, reg, func(b *testBundle, st store.Store) {
		t, ctx := b.t, b.t.Context()
		for _, name := range []string{"ann", "bob", "cyd"} {
			if _, err := st.FireAll(ctx, waybill.Event{Name: "e", Payload: []byte(`{"email":"SECRET` + name + `"}`)}); err != nil {
				t.Fatal(err)
			}
		}
		var attempts []store.Attempt
		poll.Until(t, "six attempts", func() bool {
			attempts, _ = st.History(ctx, store.HistoryFilter{})
			return len(attempts) == 6
		})
		for _, a := range attempts {
			if strings.Contains(a.Error, "SECRET") || strings.Contains(a.Error, "TOKEN") {
				t.Errorf("the stored error is %q", a.Error)
			}
			page := "delivery/" + path(a.DeliveryID)
			if got := b.get("oscar", page).body + b.get("oscar", "api/"+page).body; strings.Contains(got, "SECRET") {
				t.Errorf("oscar reads the payload: %s", got)
			}
			if a.Receiver == "url" {
				b.shows(b.get("ada", page), 200, "SECRET")
			}
		}
		b.shows(b.get("oscar", "api/errors"), 200,
			"POST https://crm.example/…: 422 Unprocessable Entity (answer ", `Post \"https://chat.example/…\": [hidden] [type *url.Error]`)
		counts := map[string]int{}
		for _, link := range b.get("oscar", "errors").links(t, &url.URL{Path: "/errors"}) {
			if link.Path == "/retry" {
				counts[regexp.MustCompile(`"count":\d+`).FindString(b.get("oscar", "api"+link.String()).body)]++
			}
		}
		if counts[`"count":1`] != 2 || counts[`"count":2`] != 2 {
			t.Errorf("the groups have %v", counts)
		}
	})
}

// Package ops finds problems by these texts, and operators need the rest to act.
func TestWaybillsOwnErrorsAreShown(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		store.NotRun + waybill.ErrLeaseLost.Error(), stored.EndpointError + waybill.ErrTimeout.Error(), stored.StoppedError,
		killed.AsideError, waybill.ErrStopping.Error(), waybill.ErrCancelled.Error(), waybill.Cancel(nil).Error(),
		waybill.Snooze(time.Second).Error(), waybill.RetryAfter(time.Second).Error(), fmt.Sprintf(incoming.TooLarge, 1),
		record.Expiry(waybill.Message{}, time.Hour).Error, webhooks.ErrDeleted.Error(),
	} {
		if shown := visible.Error(text); shown != text {
			t.Errorf("%q is shown as %q", text, shown)
		}
	}
}
