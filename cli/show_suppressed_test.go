package cli

import (
	"context"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/web"
)

func TestDashboardOffersNoReplayOfASuppressedEvent(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		reg := waybill.NewRegistry("shop")
		reg.Add(waybill.Receiver{Key: "other", Event: "other", Run: func(context.Context, *waybill.Delivery) error { return nil }})
		st, event := db.Open(reg), waybill.Event{Name: "order.placed", Payload: []byte(`{}`)}
		site, err := web.New(web.Config{Store: st, Who: owner, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		for _, suppressed := range []bool{true, false} {
			ctx := t.Context()
			if suppressed {
				ctx = waybill.Suppress(ctx, "an import")
			}
			ids, err := st.FireAll(ctx, event)
			if err != nil {
				t.Fatal(err)
			}
			page := httptest.NewRecorder()
			site.ServeHTTP(page, httptest.NewRequestWithContext(t.Context(), "GET", fmt.Sprint("http://localhost/event/", ids[0]), nil))
			text := page.Body.String()
			if strings.Contains(text, "replay?event=") == suppressed || strings.Contains(text, "is suppressed") != suppressed {
				t.Errorf("suppressed is %t, and the page is:\n%s", suppressed, text)
			}
		}
	}, stores.Options{Shared: true})
}
