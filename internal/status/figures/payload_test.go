package figures_test

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"slices"
	"strings"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/status/figures"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/sqlite"
)

func oneReceiver() *waybill.Registry {
	reg := waybill.NewRegistry("shop")
	reg.Add(waybill.Receiver{Key: "a", Event: "e", Run: func(context.Context, *waybill.Delivery) error { return nil }})
	return reg
}

// startsOf fires an event for each payload, and returns their starts in the same order.
func startsOf(t *testing.T, st store.Store, payloads ...string) (starts []string) {
	t.Helper()
	for _, payload := range payloads {
		if _, err := st.FireAll(t.Context(), waybill.Event{Name: "e", Payload: []byte(payload)}); err != nil {
			t.Fatal(err)
		}
	}
	found, err := st.Deliveries(t.Context(), store.Filter{Limit: len(payloads)})
	if err == nil {
		err = figures.TableOf(st).AddPayloadStarts(t.Context(), found)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range slices.Backward(found) {
		starts = append(starts, d.PayloadStart)
	}
	return starts
}

func TestPayloadStarts(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		st := db.Open(oneReceiver())
		whole := `"` + strings.Repeat("😀", 198) + `"`
		random := make([]byte, 900_000) // a database cannot compress it
		_, _ = rand.Read(random)
		large := `"` + base64.StdEncoding.EncodeToString(random) + `"`
		got := startsOf(t, st, `{"nul":"\u0000"}`, whole, `"x`+whole[1:], large, large, "null")
		want := []string{`{"nul":"\u0000"}`, whole, `"x` + strings.Repeat("😀", 197) + "…", large[:199] + "…", "…", "null"}
		if !slices.Equal(got, want) {
			t.Errorf("got %q\nwant %q", got, want)
		}
		deleted := []store.Delivery{{EventID: 1 << 40}}
		for _, list := range [][]store.Delivery{deleted, nil} {
			if err := figures.TableOf(st).AddPayloadStarts(t.Context(), list); err != nil || deleted[0].PayloadStart != "" {
				t.Errorf("without events: %v, %v", list, err)
			}
		}
	})
}

// redacting replaces payloads, as a wrapper that decrypts or hides them does.
type redacting struct{ *sqlite.Store }

func (r redacting) Events(ctx context.Context, filter store.EventFilter) ([]*waybill.Event, error) {
	events, err := r.Store.Events(ctx, filter)
	for _, event := range events {
		event.Payload = []byte("redacted\xff")
	}
	return events, err
}

// hidden hides the store from reflection, as a type with a named field and its own methods does.
type hidden struct{ inner }

type inner = store.Store

func TestPayloadStartsDoNotBypassAWrapper(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		wrapper := redacting{sqlitetest.Memory(t, oneReceiver())}
		for _, st := range []store.Store{wrapper, hidden{wrapper}} {
			if got := startsOf(t, st, `"secret"`); got[0] != "redacted\uFFFD" {
				t.Errorf("%T: got %q", st, got)
			}
		}
	})
}
