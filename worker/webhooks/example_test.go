package webhooks_test

import (
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/netip"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/store/sqlite"
	"github.com/waybill-go/waybill/worker/webhooks"
)

type OrderPlaced struct {
	Customer string `json:"customer"`
}

// Each customer has one endpoint here. An application reads them from its tables.
func ExampleOn() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	customer := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		fmt.Printf("%s, with a signature of version %.2s\n", body, r.Header.Get("Webhook-Signature"))
		stop()
	}))
	defer customer.Close()
	table := map[string]webhooks.Endpoint{"acme": {URL: customer.URL, Secrets: []string{webhooks.NewSecret()}}}

	endpoints := func(_ context.Context, order OrderPlaced) ([]string, error) {
		return []string{order.Customer}, nil
	}
	lookup := func(_ context.Context, id string) (webhooks.Endpoint, error) {
		endpoint, found := table[id]
		if !found {
			return endpoint, webhooks.ErrDeleted
		}
		return endpoint, nil
	}
	reg := waybill.NewRegistry("shop")
	waybill.Declare[OrderPlaced](reg, "order.placed")
	webhooks.On(reg, "webhooks", endpoints, lookup, webhooks.Options{
		AllowNetworks: []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")}, // only for this test server
	})

	store, err := sqlite.Open(ctx, ":memory:", reg)
	if err != nil {
		log.Fatal(err)
	}
	defer store.Close()
	if _, err := store.FireNow(ctx, OrderPlaced{Customer: "acme"}); err != nil {
		log.Fatal(err)
	}
	if err := bridge.Run(ctx, store, local.New()); err != nil {
		log.Fatal(err)
	}
	// Output: {"customer":"acme"}, with a signature of version v1
}
